"""driver.py BUILD [CASE...]: runs the cases of the command line; see cli_test.sh.

Each file of cases has a cluster of its own, and they run side by side: most of their time is waiting.
"""
import concurrent.futures
import os
import shutil
import subprocess
import sys
import tempfile
import time
import traceback

import advice_cases
import cluster_cases
import file_cases
import guard_cases
import host_cases
import key_cases
import layout_cases
import lease_cases
import lock_cases
import monitoring_cases
import network_cases
import partition_cases
import rollout_cases
import service_cases
import setting_cases
import shell_cases
import sync_cases
import upgrade_cases
from harness import Cluster, Wrong

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "faults"))
from place import place

tempfile.tempdir = place(for_programs=True)  # A disk that stalls would cause elections.


def run_file(module, build, directory, wanted):
    """For each case that it ran, whether it passed."""
    cases = [f for name, f in vars(module).items()
             if name.startswith("case_") and (not wanted or name.removeprefix("case_") in wanted)]
    passed = []
    with Cluster(build, os.path.join(directory, module.__name__), history=64 << 20,
                 **getattr(module, "OPTIONS", {})) as c:
        for function in cases:
            began, name = time.monotonic(), function.__name__.removeprefix("case_")
            try:
                if not c.members:
                    c.start().wait_healthy()
                function(c)
                passed.append(True)
                print(f"ok     {time.monotonic() - began:5.2f} s  {name}", flush=True)
            except (Wrong, OSError, LookupError, ValueError, TypeError, subprocess.SubprocessError) as error:
                passed.append(False)
                frames = traceback.extract_tb(error.__traceback__)
                at = [f.lineno for f in frames if f.name == function.__name__]
                print(f"error: {name}, {module.__name__}.py:{at[-1] if at else '?'}: {error!r}", flush=True)
    return passed


def main():
    build, wanted = os.path.abspath(sys.argv[1]), sys.argv[2:]
    directory = tempfile.mkdtemp(prefix="confman-cli-")
    with concurrent.futures.ThreadPoolExecutor(18) as pool:
        results = pool.map(lambda m: run_file(m, build, directory, wanted),
                           (key_cases, cluster_cases, lock_cases, lease_cases, network_cases, shell_cases,
                            file_cases, layout_cases, setting_cases, rollout_cases, upgrade_cases,
                            partition_cases, host_cases, sync_cases, service_cases, guard_cases,
                            monitoring_cases, advice_cases))
        passed = [one for some in results for one in some]
    if len(passed) < len(set(wanted)):
        print(f"error: only {len(passed)} of these cases exist: {' '.join(wanted)}")
        passed.append(False)
    if all(passed):
        shutil.rmtree(directory)
    else:
        print(f"logs and data are kept in {directory}")
    print(f"{sum(passed)} passed, {len(passed) - sum(passed)} failed")
    return 0 if passed and all(passed) else 1


if __name__ == "__main__":
    sys.exit(main())

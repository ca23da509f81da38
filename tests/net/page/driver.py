#!/usr/bin/python3
"""Uses confmand's page as examples/cluster/page/README.md describes it.

  driver.py DIRECTORY_OF_THE_PROGRAMS [CASE...]
"""
import os
import shutil
import signal
import sys
import tempfile
import time
import traceback

from browser import Browser
from cases import CASES
from cluster import NODES, Cluster, equal

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "lib"))
from ports import free_ports  # noqa: E402


def run_case(case, cluster, browser):
    began = time.monotonic()
    try:
        # Chromium logs each request that fails. A case returns a part of the lines that it has caused.
        expected = case(cluster, browser)
        browser.driver.get("about:blank")
        equal([line for line in browser.console() if not expected or expected not in line], [], "the console")
    except Exception:  # the other cases still tell something
        print(f"FAILED {case.__name__}\n{traceback.format_exc()}console: {browser.console()}", flush=True)
        browser.screenshot("failed-" + case.__name__)
        return False
    print(f"ok {case.__name__} ({time.monotonic() - began:.1f} s)", flush=True)
    return True


def run(programs, cases, directory):
    cluster = Cluster(os.path.join(programs, "confmand"), free_ports(10), directory)
    browser = None
    try:
        for i in NODES:
            cluster.start(i)
        browser = Browser(directory)
        cluster.wait_ready()
        return [run_case(case, cluster, browser) for case in cases]
    finally:
        cluster.close()
        if browser:
            browser.driver.quit()


def main():
    named = {case.__name__: case for case in CASES}
    if len(sys.argv) < 2 or not set(sys.argv[2:]) <= set(named):
        print(__doc__ + "\nCases: " + " ".join(named), file=sys.stderr)
        return 2
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("out of time"))  # so that Chromium is ended, too
    directory = tempfile.mkdtemp(prefix="confman-page-")
    results = run(sys.argv[1], [named[name] for name in sys.argv[2:] or named], directory)
    if all(results):
        shutil.rmtree(directory, ignore_errors=True)
    else:
        print(f"logs and data are kept in {directory}")
    print(f"{results.count(True)} passed, {results.count(False)} failed")
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())

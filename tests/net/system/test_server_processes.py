"""Workers, jobs, daemons and deployments all start with their machine's variables."""

import os
import re
import resource
import signal
from pathlib import Path

import pytest
from harness import Unavailable, equal, eventually, free_address, unshared
from harness.servers import ServerCluster, shows, states

WORKERS = ("worker1", "worker2", "worker3")


@pytest.fixture
def servers(cluster):
    return cluster(kind=ServerCluster)


def voter_among(process, names):
    def only_one():
        voting = [name for name in names if "voting" in "".join(states(process, name)[-1:])]
        return voting[0] if len(voting) == 1 else None

    return eventually(only_one, "exactly one worker votes")


def kill(process, name):
    os.kill(int(re.search(rf"{name} has the id (\d+)", process.output())[1]), signal.SIGKILL)


def as_root():
    if os.geteuid() != 0:
        raise Unavailable("the test changes its user, and so needs root")


def test_one_worker_votes_and_another_takes_over(servers):
    c = servers.start(1, 2).start(3, steps="workers start")
    c.change(16)
    left = list(WORKERS)
    for workers in (17, 18):
        left.remove(voter := voter_among(c.members[3], left))
        kill(c.members[3], voter)
        c.change(workers)
        for name in left:
            shows(c.members[3], f"^{workers} workers, values, ready", name)
    voter_among(c.members[3], left)
    c.kill(1)
    c.change(19)


@pytest.mark.parametrize("i", [3, 9], ids=["listed", "unlisted"])
def test_further_processes_start_with_the_stored_values_while_the_cluster_is_down(servers, i):
    c = servers.begin()
    shows(c.another_process(9), "^16 workers")
    eventually(Path(c.data(9), "reader.state").exists, "the saved state")
    c.kill(1, 2, 3)
    processes = [c.another_process(i, stored_timeout="1s", ready_timeout="10m") for _ in range(3)]
    for process in processes:
        shows(process, "^16 workers, values")
        assert states(process)[0].startswith("16 workers")


def test_a_job_that_only_reads_never_keeps_the_member_from_starting(servers):
    c = servers.begin()
    c.stop(3)
    job = c.another_process(3, kind="reader")
    c.change(17)
    shows(job, "^17 workers, values, ready, unlisted")
    shows(c.start(3).members[3], "^17 workers, values, ready, voting")


def test_a_job_that_was_there_first_lets_the_member_start(servers):
    c = servers.begin()
    c.wipe(3)
    shows(c.another_process(3, kind="reader"), "^16 workers, values, ready, unlisted")
    eventually(Path(c.data(3), "reader.state").exists, "the saved state")
    shows(c.start(3).members[3], "^16 workers, values, ready, voting")


def test_a_second_relay_reads_without_its_port(servers):
    c, address = servers.begin(), free_address()
    shows(c.another_process(9, relay=address), "^16 workers")
    second = c.another_process(9, relay=address)
    shows(second, "^16 workers, values, ready, unlisted")
    assert "reads without relaying" in second.output()


@pytest.mark.parametrize("i", [3, 9], ids=["listed", "unlisted"])
def test_one_call_gives_forked_workers_live_settings(servers, i):
    c = servers.begin()
    c.stop(3)
    server = c.another_process(i, steps="start workers after-fork")
    for name in WORKERS:
        shows(server, "^16 workers, values, ready", name)
    kill(server, "master")
    c.change(17)
    for name in WORKERS:
        shows(server, "^17 workers", name)
    if i == 3:
        voter_among(server, WORKERS)
    assert "after_fork" not in server.output()


def test_a_child_without_the_call_is_told_once_and_holds_neither_port_nor_lock(servers):
    c = servers.begin()
    c.stop(3)
    first = c.start(3, steps="start workers").members[3]
    for name in WORKERS:
        shows(first, "^16 workers, defaults, unready", name)
    assert first.output().count("after_fork() in the child") == len(WORKERS)
    kill(first, "master")
    shows(c.another_process(3), "ready, voting")


def test_a_daemon_takes_over_its_parents_member(servers):
    c = servers.begin()
    c.stop(3)
    c.start(3, steps="start daemon after-fork")
    shows(c.members[3], "^16 workers, values, ready, voting", "daemon")
    c.kill(1)
    c.change(17)
    shows(c.members[3], "^17 workers", "daemon")


@pytest.mark.parametrize("i", [3, 9], ids=["listed", "unlisted"])
def test_a_daemon_may_close_and_reopen_its_standard_streams(servers, i):
    c = servers.begin()
    c.stop(3)
    server = c.another_process(i, steps="close-streams start reopen-streams")
    c.change(17)
    shows(server, "^17 workers, values, ready", seconds=20)
    equal(server.stop(), 0, "the exit status")


def test_a_run_as_root_leaves_the_directory_to_its_owner(cluster):
    as_root()
    c = cluster(kind=ServerCluster, nodes=(1,))
    for folder in (Path(c.directory), Path(c.directory).parent):
        folder.chmod(0o755)
    os.mkdir(c.data(1))
    os.chown(c.data(1), 65534, 65534)
    c.begin().stop(1)
    assert {path.stat().st_uid for path in Path(c.data(1)).rglob("*")} == {65534}
    shows(c.start(1, steps="nobody start").members[1], "^16 workers, values, ready, voting")


def test_lost_access_to_the_directory_is_reported(servers):
    as_root()
    c = servers.start(1, 2).start(3, steps="start nobody")
    c.members[3].wait_for("user 65534 has no permission")
    eventually(lambda: "user 65534 has no permission" in c("check", code=None).out, "the cause in check")


def test_a_standby_on_a_read_only_file_system_is_not_ready(servers):
    c = servers.begin()
    script = 'mount --bind -o ro "$0" "$0" && exec "$@"'
    standby = c.launch(*unshared("--mount"), "sh", "-c", script, c.data(1), *c.command(1, **c.options))
    standby.wait_for("cannot write to the data directory")
    shows(standby, "^16 workers, values, unready, standby")


def test_workers_share_one_development_member_and_leave_nothing(servers):
    c = servers
    address, temporary = free_address(), Path(c.path("temporary"))
    temporary.mkdir()
    variables = {"CONFMAN_DEV": "1", "CONFMAN_LISTEN": address, "TMPDIR": str(temporary)}
    server = c.launch(c.command(1)[-2], "workers", "start", environment=variables)
    c.environment["CONFMAN_ADDRESS"] = address
    for name in WORKERS:
        shows(server, "^4 workers, values, ready", name)
    c.change(16)
    left = list(WORKERS)
    left.remove(voter := voter_among(server, left))
    kill(server, voter)
    voter_among(server, left)
    assert c.value("/billing/workers") == "16"
    c.change(17)
    for name in left:
        shows(server, "^17 workers", name)
    os.killpg(server.pid, signal.SIGTERM)
    eventually(lambda: not list(temporary.iterdir()), "the last worker removes the directory")


def test_an_ordered_restart_of_all_servers_finishes(servers):
    c = servers.begin()
    for i in c.nodes:
        c.stop(i)
    for i in c.nodes:
        shows(c.start(i, ready_timeout="2s").members[i], "^16 workers, values, ready")


@pytest.mark.parametrize("proceeds", [False, True])
def test_a_first_rolling_deployment_proceeds_on_defaults_only_with_the_option(servers, proceeds):
    c = servers
    c.options |= {"ready_timeout": "1s", "ready_on_defaults": proceeds}
    shows(c.start(1).members[1], f"^4 workers, defaults, {'ready' if proceeds else 'unready'}, joining")
    shows(c.start(2).members[2], f"^4 workers, defaults, {'ready' if proceeds else 'unready'}, joining")
    c.start(3).change(16)
    for i in c.nodes:
        shows(c.members[i], "^16 workers, values, ready, voting")


def test_a_strict_reader_starts_on_defaults_only_with_the_option(servers):
    c = servers
    c.options |= {"ready_timeout": "1s", "strict": True}
    refused = c.another_process(9)
    assert refused.wait(20) != 0 and "CONFMAN_READY_ON_DEFAULTS" in refused.output(), refused.output()
    shows(c.another_process(9, ready_on_defaults=True), "^4 workers, defaults, ready")
    shows(c.start(1).members[1], "^4 workers, defaults, unready, joining")
    c.start(2, 3).change(16)
    reader = c.another_process(9, ready_timeout="30s")
    shows(reader, "^16 workers, values")
    eventually(lambda: c("export", "--state", c.data(9), code=None).code == 0, "the saved state")
    c.kill(*c.nodes)
    shows(c.another_process(9), "^16 workers, values")


def test_a_reader_without_memory_for_a_value_catches_up_later(servers):
    c = servers.begin()
    # A thread's own arena would have address space in reserve.
    reader = c.launch(
        *c.command(4, **c.options, host_name="elsewhere"), environment={"MALLOC_ARENA_MAX": "1"}
    )
    shows(reader, "16 workers, values, ready")
    used = int(Path(f"/proc/{reader.pid}/statm").read_text().split()[0]) * resource.getpagesize()
    before = resource.prlimit(reader.pid, resource.RLIMIT_AS)
    resource.prlimit(reader.pid, resource.RLIMIT_AS, (used + (12 << 20), before[1]))
    (large := Path(c.path("large"))).write_bytes(b"x" * (24 << 20))
    c("put", "/large", "--file", large, "--timeout", "60s")
    reader.wait_for("no memory left for the new values")
    c("erase", "/large")
    c.change(17)
    resource.prlimit(reader.pid, resource.RLIMIT_AS, before)
    shows(reader, "17 workers, values, ready")


def test_machines_that_share_a_directory_are_told(servers):
    c = servers
    shows(c.start(1, ready_timeout="1s").members[1], "joining")
    second = c.another_process(2, directory=c.data(1), ready_timeout="1s")
    second.wait_for("another machine shares")


def test_output_to_a_closed_stream_is_no_stop_signal(servers):
    server = servers.another_process(9, steps="close-streams wait sleep reopen-streams")
    shows(server, ".", seconds=20)
    equal(server.stop(), 0, "the exit status")


def test_one_stop_signal_reaches_all_waiting_threads(servers):
    c = servers.begin()
    server = c.another_process(9, steps="wait wait start")
    shows(server, "^16 workers")
    os.kill(server.pid, signal.SIGTERM)
    equal(server.wait(20), 0)

"""A server keeps running with current values whatever happens to its member, and its machine votes again."""

import os
import shutil
import socket
from pathlib import Path

import pytest
from harness import eventually
from harness.servers import ServerCluster, shows, states

MIB = 1 << 20


@pytest.fixture
def servers(cluster):
    return cluster(kind=ServerCluster)


def votes_again(c, i):
    """Member i completes a majority, and its server has never gone back."""
    shows(c.members[i], "ready, voting")
    c.wait_healthy()
    c.kill(next(other for other in c.nodes if other != i))
    c.change(99)
    shows(c.members[i], "^99 workers")
    used = [int(state.split()[0]) for state in states(c.members[i])]
    assert used == sorted(used) and not any("defaults" in state for state in states(c.members[i])), used


def damage_log(c, i):
    c.put("/marked", "a value to find in the log")
    c.change(17)
    shows(c.members[i], "^17 workers")
    c.stop(i)
    segment = max(Path(c.data(i)).glob("log-*"))
    segment.write_bytes(segment.read_bytes().replace(b"a value to find", b"a value to lose"))
    return segment


def test_a_full_disk_stops_only_the_member_and_only_while_it_is_full(machine, cluster):
    c = cluster(*(machine(f"billing-{i}", disk_mib=64) for i in range(3)), kind=ServerCluster).begin()
    c.machines[3].disk.fill()
    for _ in range(12):
        eventually(lambda: c("put", "/large", "-", stdin=bytes(MIB), code=None).code == 0, "the write")
    shows(c.members[3], "values, ready, retrying")
    c.change(17)
    shows(c.members[3], "^17 workers")
    assert "No space left" in c.members[3].output()
    eventually(lambda: "No space left" in c("status").out, "the cause in status")
    eventually(lambda: "No space left" in c("check", code=1).out, "the cause in check")
    c.restart(3)
    shows(c.members[3], "^17 workers, values")
    c.machines[3].disk.free()
    votes_again(c, 3)


def test_the_member_starts_when_its_port_is_free(servers):
    c = servers.begin()
    c.stop(3)
    host, port = c.addresses[3].rsplit(":", 1)
    with socket.create_server((host, int(port))):
        shows(c.start(3).members[3], "^16 workers, values, unready, retrying")
    votes_again(c, 3)


def test_an_overlapping_restart_waits_until_the_machine_votes(servers):
    c = servers.begin()
    c.kill(3)  # The process leaves its mark of readiness behind.
    host, port = c.addresses[3].rsplit(":", 1)
    with socket.create_server((host, int(port))):
        shows(c.start(3).members[3], "^16 workers, values, unready, retrying")
        successor = c.another_process(3)
        for workers in (17, 18, 19):
            c.change(workers)
            shows(successor, f"^{workers} workers, values, unready, standby")
        eventually(lambda: "that member does not vote" in successor.output(), "the cause in the log")
    shows(successor, "^19 workers, values, ready, standby")


def test_status_and_check_name_the_causes_of_a_lost_majority(servers):
    c = servers.begin()
    for i in (2, 3):
        os.rename(c.data(i), c.path(f"away{i}"))
    for i in (2, 3):
        shows(c.members[i], "retrying|damaged")
    eventually(lambda: not c("status", "--json", code=None).json()["leader"], "the end of the leadership")
    eventually(lambda: c("status", code=None).out.count("renamed") >= 2, "both causes in status")
    eventually(lambda: c("check", code=None).out.count("renamed") >= 2, "both causes in check")


def test_the_member_starts_when_its_directory_returns(servers):
    c = servers.begin()
    identity = Path(c.data(3), "identity").read_bytes()[:32]
    os.rename(c.data(3), c.path("away"))
    shows(c.members[3], "ready, retrying")
    c.change(17)
    shows(c.members[3], "^17 workers")
    assert not os.path.exists(c.data(3))
    os.rename(c.path("away"), c.data(3))
    votes_again(c, 3)
    assert Path(c.data(3), "identity").read_bytes()[:32] == identity


def test_a_deleted_directory_is_replaced(servers):
    c = servers.begin()
    shutil.rmtree(c.data(3))
    shows(c.members[3], "retrying")
    votes_again(c, 3)


def test_a_sole_member_without_its_directory_bootstraps_no_empty_cluster(cluster):
    c = cluster(kind=ServerCluster, nodes=(1,)).begin()
    shutil.rmtree(c.data(1))
    shows(c.members[1], "^16 workers, values, ready, damaged")
    assert not Path(c.data(1), "identity").exists()
    eventually(Path(c.data(1), "membership/reader.state").exists, "the saved values")
    c.restart(1).change(5)  # A member on loopback does not wait for readers before it bootstraps.
    kept = Path(c.data(1), "membership/reader.state.previous")
    eventually(kept.exists, "the values of the earlier cluster")
    c("export", "--state", kept).prints('"16"')


def test_the_values_outlast_the_deletion_of_all_directories(machine, cluster):
    c = cluster(*(machine(f"billing-{i}") for i in range(3)), kind=ServerCluster).begin()
    for i in c.nodes:
        shutil.rmtree(c.data(i))
    for i in c.nodes:
        shows(c.members[i], "^16 workers, values, ready, damaged")
        eventually(Path(c.data(i), "membership/reader.state").exists, "the saved values")
    c.kill(*c.nodes)
    c.start().members[1].wait_for("does not bootstrap an empty one")
    shows(c.members[1], "^16 workers, values")
    for words in ("export",), ("get", "/billing/workers"), ("ls",):
        c(*words, "--stale", code=3).says("has no data")

    dump = c("export", "--state", c.data(1)).out
    c.kill(*c.nodes)
    c.start(cluster="billing2").change(5)
    c("import", "-", "--yes", stdin=dump)
    shows(c.members[1], "^16 workers, values, ready, voting")


def test_a_failed_sync_is_retried_by_no_process_until_that_one_ends(servers):
    c = servers.begin()
    second = c.another_process(3)
    shows(second, "standby")
    c.file("fail3", "")
    c.change(17)
    shows(c.members[3], "^17 workers, values, ready, suspended")
    identity = Path(c.data(3), "identity").read_bytes()  # Each start changes it.
    for workers in range(18, 24):
        c.change(workers)
        shows(second, f"^{workers} workers, values, ready, standby")
    eventually(lambda: "it is suspended" in c("check", code=None).out, "the cause in check")
    assert Path(c.data(3), "identity").read_bytes() == identity
    c.stop(3)
    c.members[3] = second
    votes_again(c, 3)


def test_each_damaged_log_is_repaired_and_the_newest_is_kept(servers):
    c = servers.begin()
    for _ in range(2):
        segment = damage_log(c, 3)
        damaged = segment.read_bytes()
        shows(c.start(3).members[3], "^17 workers, values, ready, voting")
        assert Path(c.data(3), "membership/damaged", segment.name).read_bytes() == damaged
        assert "rejoin by itself" in c.members[3].output() and "members remove" not in c.members[3].output()
        c.change(16)
        shows(c.members[3], "^16 workers")
    c.change(17)
    c.restart(3)
    votes_again(c, 3)


def test_a_repair_waits_for_a_majority_of_the_others(servers):
    c = servers.begin()
    c.stop(2)
    segment = damage_log(c, 3)
    damaged = segment.read_bytes()
    shows(c.start(3, stored_timeout="3s").members[3], "^17 workers, values, unready, damaged")
    assert segment.read_bytes() == damaged
    c.start(2)
    votes_again(c, 3)


def test_a_damaged_member_without_any_values_fails_the_start(cluster):
    c = cluster(kind=ServerCluster, nodes=(1,)).begin()
    damage_log(c, 1)
    assert c.start(1).members[1].wait(40) == 1
    assert not states(c.members[1]) and "log-" in c.members[1].output()


@pytest.mark.parametrize("replaced_meanwhile", [False, True])
def test_an_old_image_is_repaired(servers, replaced_meanwhile):
    c = servers.begin()
    c.stop(3)
    shutil.copytree(c.data(3), c.path("image"))
    if replaced_meanwhile:
        shutil.rmtree(c.data(3))
    c.start(3).change(17)
    shows(c.members[3], "^17 workers, values, ready, voting")
    c.wait_healthy().wipe(3)
    os.rename(c.path("image"), c.data(3))
    c.start(3)
    votes_again(c, 3)


def test_an_old_directory_with_the_only_copy_of_a_write_is_kept(servers):
    c = servers.begin()
    for i in c.nodes:
        c.stop(i)
    for i in (1, 2):
        shutil.copytree(c.data(i), c.path(f"image{i}"))
    c.start().change(17)
    c.put("/only-copy", "1")
    c.change(18)
    shows(c.members[3], "^18 workers, values, ready, voting")
    for i in c.nodes:
        c.stop(i)
    os.rename(c.data(3), c.path("image3"))
    for i in (1, 2):
        shutil.rmtree(c.data(i))
        os.rename(c.path(f"image{i}"), c.data(i))
    c.start()
    for workers in range(19, 60):  # The new history becomes the longer one.
        c.change(workers)
    shows(c.members[3], "^59 workers, values, ready, voting")
    c.wait_healthy().wipe(3)
    os.rename(c.path("image3"), c.data(3))
    shows(c.start(3).members[3], "suspended")
    assert not Path(c.data(3), "membership/damaged").exists()


def test_a_removal_stands_after_an_interrupted_repair(cluster):
    c = cluster(kind=ServerCluster, nodes=(1, 2, 3, 4)).begin()
    c.wipe(4)
    Path(c.data(4), "membership").mkdir(parents=True)
    Path(c.data(4), "membership/rejoin").touch()
    eventually(lambda: c("members", "remove", 4, "--yes", code=None).code == 0, "the removal")
    shows(c.start(4).members[4], "^16 workers, values, ready, removed")
    assert c("members").out.count("voter") == 3


def test_a_removal_stands_until_it_is_reversed(cluster):
    c = cluster(kind=ServerCluster, nodes=(1, 2, 3, 4)).begin()
    eventually(lambda: c("members", "remove", 4, "--yes", code=None).code == 0, "the removal")
    shows(c.members[4], "removed")
    c("put", "/billing/workers", 17, "--wait")
    shows(c.members[4], "^17 workers")
    segment = damage_log(c, 4)
    shows(c.start(4).members[4], "^17 workers, values, ready, removed")
    assert segment.exists() and c("members").out.count("voter") == 3
    c("members", "add", 4, c.addresses[4], code=None)
    shows(c.members[4], "ready, (voting|learner)")


def test_a_demotion_survives_a_repair(servers):
    c = servers.begin()
    eventually(lambda: c("members", "demote", 3, code=None).code == 0, "the demotion")
    shows(c.members[3], "ready, learner")
    damage_log(c, 3)
    shows(c.start(3).members[3], "^17 workers, values, ready, learner")
    assert Path(c.data(3), "membership/damaged").is_dir() and c("members").out.count("voter") == 2


def test_with_tls_a_members_certificate_suffices_to_read(servers):
    c = servers
    c.make_certificates("certs", 1, 2, 3, "admin", cluster="billing")
    own = c.path("certs/member-{id}")
    c.options |= {"tls_certificate": own + ".crt", "tls_key": own + ".key", "role": "admin=read:/,write:/"}
    c.options["tls_ca"] = c.path("certs/ca.crt")
    _, authority, _, certificate, _, key = c.credentials("admin")
    c.environment |= {"CONFMAN_CA": authority, "CONFMAN_CERT": certificate, "CONFMAN_KEY": key}
    c.begin()
    damage_log(c, 3)
    shows(c.start(3).members[3], "^17 workers, values, ready, voting")
    shows(c.another_process(3), "^17 workers, values, ready, standby")

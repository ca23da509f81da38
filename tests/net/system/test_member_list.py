"""A team edits CONFMAN_MEMBERS and deploys, and its machines are renamed, cloned and replaced."""

import contextlib
import signal
import time
from pathlib import Path

import pytest
from harness import equal, eventually, secret_of
from harness.servers import ServerCluster, shows, states

VOTES = "16 workers, values, ready, voting"
SETTLING_TIME = 10  # The leader removes a member after this many seconds of agreement.


@pytest.fixture
def servers(machine, cluster):
    """servers(count, name) makes a cluster of machines, which is not started yet."""
    return lambda count=3, name="billing": cluster(
        *(machine(f"{name}-{i}") for i in range(count)), kind=ServerCluster
    )


def add_reader(c, machine):
    reader = c.add(machine("web-0"))
    shows(c.start(reader).members[reader], "16 workers, values, ready, unlisted")
    eventually(lambda: c("export", "--state", c.data(reader), code=None).code == 0, "the saved state")
    return reader


def thread_names(tasks):
    names = []
    for task in tasks.iterdir():
        with contextlib.suppress(OSError):  # The thread has ended.
            names.append((task / "comm").read_text().strip())
    return names


# --- a machine finds itself


def test_machines_find_themselves_in_each_kind_of_network(servers, network):
    c = servers(4)
    alias, debian, translated, late = c.machines.values()
    alias.run("hostname", "c0ffee")
    debian.resolve(debian.name, "127.0.1.1")
    debian.run("ip", "address", "add", "172.17.0.1/16", "dev", "eth0")
    translated.resolve(translated.name, "10.0.1.3")
    late.run("hostname", "vm-4")
    network.resolve(late.name, None)
    c.start().members[4].wait_for("so this process is a reader")
    network.resolve(late.name, late.address)
    c.change(16)
    for member in c.members.values():
        shows(member, VOTES)
    c.stop(1)
    alias.run("hostname", "3f9a1c")
    shows(c.start(1).members[1], VOTES)


def test_stopping_the_map_stops_the_member_of_a_late_alias(servers, network):
    c = servers()
    late = c.machines[3]
    late.run("hostname", "vm-3")
    network.resolve(late.name, None)
    c.start(steps="start linger").members[3].wait_for("so this process is a reader")
    network.resolve(late.name, late.address)
    c.change(16)
    shows(c.members[3], VOTES)
    c.signal(signal.SIGTERM, 3)
    own = ("status", "--address", c.addresses[3], "--timeout", "1s")
    eventually(lambda: c(*own, code=None).code == 3, "the member's port is closed")
    c.require_running(3)


def test_the_directory_of_another_running_member_is_reported(cluster):
    c = cluster().start().wait_healthy()
    c.stop(1)
    c.start(1, directory=c.data(2)).members[1].wait_for("should be node 1, .* belongs to node 2")


def test_the_probes_of_a_start_leave_no_thread(cluster):
    for member in cluster(kind=ServerCluster).begin().members.values():
        tasks = Path(f"/proc/{member.pid}/task")
        eventually(lambda t=tasks: "confman client" not in thread_names(t), "the client's thread has ended")
        assert "confman manager" in thread_names(tasks)


def test_machines_with_only_ipv6(servers, network):
    c = servers()
    for i, each in c.machines.items():
        each.move(f"fd00::{i}")
        network.resolve(each.name, each.address)
    c.prefix = c.machines[1].prefix
    c.begin(listen="0.0.0.0:7401")


def test_a_member_listens_at_all_addresses_of_its_name(servers, network):
    c = servers()
    for i, each in c.machines.items():
        each.run("ip", "address", "add", f"fd00::{i}/64", "dev", "eth0", "nodad")
        network.resolve(each.name, f"{each.address} fd00::{i}")
    c.begin()
    for address in c.machines[1].address, "[fd00::1]":
        c.prefix = c.machines[2].prefix
        c("get", "/billing/workers", "--address", f"{address}:7401", "--timeout", "5s").prints("16")
    moved = c.machines[1]
    moved.move("10.0.0.77")
    network.resolve(moved.name, f"{moved.address} fd00::9")
    c("get", "/billing/workers", "--address", f"{moved.address}:7401", "--timeout", "20s").prints("16")
    moved.run("ip", "address", "add", "fd00::9/64", "dev", "eth0", "nodad")
    c("get", "/billing/workers", "--address", "[fd00::9]:7401", "--timeout", "20s").prints("16")


def test_one_name_for_all_machines_founds_no_cluster(servers, network):
    c = servers()
    network.resolve("billing", " ".join(each.address for each in c.machines.values()))
    for member in c.start(members="billing", ready_timeout="1s").members.values():
        member.wait_for("leads to several machines")
        shows(member, "defaults, unready, unlisted")
    c.kill(*c.nodes)
    c.begin(members=c.list_of(c.nodes))


def test_an_address_that_comes_up_late(servers):
    c = servers()
    late, addresses = c.machines[3], ",".join(each.address for each in c.machines.values())
    address = late.address
    for _ in "without data", "with data":
        late.move(None)
        c.start(*(i for i in c.nodes if i == 3 or i not in c.members), members=addresses, ready_timeout="60s")
        c.members[3].wait_for("entry")
        late.move(address)
        c.change(16)
        shows(c.members[3], VOTES)
        c.stop(3)


def test_a_namesake_in_another_domain_takes_no_place(servers, machine, network):
    c = servers()
    for each in c.machines.values():
        each.name += ".eu.example"
        network.resolve(each.name, each.address)
    c.relist(*c.nodes).begin()
    namesake = c.add(machine("elsewhere"))
    c.machines[namesake].run("hostname", "billing-0")
    c.stop(1)
    shows(c.start(namesake).members[namesake], "16 workers, values")
    time.sleep(5)  # The leader would have replaced the directory by now.
    shows(c.start(1).members[1], VOTES)
    assert "new directory" not in c.members[1].output()
    assert not any("voting" in state for state in states(c.members[namesake]))


def test_the_order_of_the_list_does_not_matter(servers):
    c = servers().begin()
    c.relist(3, 1, 2).deploy(1, 2)
    c.wipe(3)
    c.deploy(3)
    equal([m["id"] for m in c("members", "--json").json()["members"]], [1, 2, 3])
    c.await_voters()


# --- copies


@pytest.mark.parametrize("own_name_is_local", [False, True])
def test_a_clone_with_the_same_host_name_never_votes(servers, machine, own_name_is_local):
    c = servers().begin()
    twin = c.add(machine("twin"))
    c.machines[twin].run("hostname", "billing-2")
    if own_name_is_local:
        c.machines[twin].resolve("billing-2", c.machines[twin].address)
    c.copy_disk(3, c.data(twin))
    c.start(twin).members[twin].wait_for("is a copy of .* To make a separate cluster")
    c.stop(3)
    c.stop(twin)
    shows(c.start(twin).members[twin], "16 workers, values, ready, unlisted")
    shows(c.start(3).members[3], VOTES)
    c.wait_healthy()


@pytest.mark.parametrize("clone_is_ahead", [False, True])
def test_the_original_prevails_over_a_clone_that_started_first(servers, machine, clone_is_ahead):
    c = servers().begin()
    twin = c.add(machine("twin"))
    c.machines[twin].run("hostname", "billing-2")
    c.machines[twin].resolve("billing-2", c.machines[twin].address)
    c.stop(3)
    c.copy_disk(3, c.data(twin))
    shows(c.start(twin).members[twin], "values")
    if clone_is_ahead:  # The original then lacks entries that were acknowledged under its id.
        c.change(17)
        shows(c.members[twin], "17 workers")
    c.start(3).members[twin].wait_for("is a copy of")
    shows(c.members[3], "17 workers, values, ready, voting" if clone_is_ahead else VOTES)


def test_a_clone_under_a_new_name_joins_with_a_new_directory(servers, machine):
    c = servers().begin()
    clone = c.add(machine("billing-3"))
    c.copy_disk(2, c.data(clone))
    c.relist(1, 2, 3, clone).deploy(clone)
    c.await_voters()
    assert "is a copy of" in c.members[clone].output()


def test_staging_from_snapshots_leaves_production_alone(servers):
    c, staging = servers().begin(), servers(name="staging")
    for i in c.nodes:
        c.copy_disk(i, staging.data(i))
    c.stop(1)  # Its copy cannot be told from a move.
    staging.start()
    for i in 2, 3:
        staging.members[i].wait_for("is a copy of")
    assert staging("put", "/billing/workers", 1, "--timeout", "3s", code=None).code != 0
    c.change(17)
    shows(c.start(1).members[1], "17 workers, values, ready, voting")
    c.await_voters()
    assert not any("17 workers" in member.output() for member in staging.members.values())
    staging.wipe(*staging.nodes)
    staging.start().change(1)
    equal(c.value("/billing/workers"), "17")


def test_all_members_move_under_a_reordered_list(servers):
    old, moved = servers().begin(), servers(name="new")
    old.kill(*old.nodes)
    for source, target in (1, 3), (2, 1), (3, 2):
        old.copy_disk(source, moved.data(target))
    for member in moved.start().members.values():
        shows(member, VOTES)
    moved.await_voters()


@pytest.mark.parametrize("one_at_a_time", [True, False])
def test_a_new_port_is_deployed(servers, machine, one_at_a_time):
    c = servers().begin()
    reader = add_reader(c, machine)
    moved = ",".join(f"{c.machines[i].name}:7500" for i in c.nodes)
    c.options["members"] = moved
    c.environment["CONFMAN_ADDRESS"] += "," + moved
    if one_at_a_time:
        for workers, i in enumerate(reversed(c.nodes), 17):
            c.deploy(i)
            c.change(workers)
            for each in (*c.nodes, reader):
                shows(c.members[each], f"{workers} workers, values")
    else:
        c.kill(*c.nodes)
        c.start(*c.nodes).change(17)
    c.await_voters()
    eventually(lambda: c("members").out.count(":7500") == 3, "the new addresses")


# --- other clusters


def test_a_stale_name_leads_no_reader_to_staging(servers, machine, network):
    c, staging = servers().begin(), servers(name="staging")
    reader = add_reader(c, machine)
    staging.start().change(1)
    c.kill(1)
    network.resolve("billing-0", staging.machines[1].address)
    for round_number in range(12):
        c.wipe(reader) if round_number % 2 else c.stop(reader)
        shows(c.start(reader).members[reader], "values")
        equal(states(c.members[reader])[0].split(",")[0], "16 workers")


def test_wiped_members_wait_for_the_operator(servers, machine):
    c = servers().begin()
    reader = add_reader(c, machine)
    c.wipe(1, 2, 3)
    c.start().members[1].wait_for("does not bootstrap an empty one")
    c.stop(reader)
    shows(c.start(reader).members[reader], "16 workers, values")
    time.sleep(6)  # The members would have bootstrapped by now.
    assert c("check", "--timeout", "2s", code=None).code != 0
    assert not any(", ready" in state for i in c.nodes for state in states(c.members[i]))

    dump = c("export", "--state", c.data(reader)).out
    c.kill(1, 2, 3)
    c.start(cluster="billing2").change(4)
    c("import", "-", "--yes", stdin=dump)
    shows(c.members[1], VOTES)


@pytest.mark.parametrize(("i", "has_leader"), [(1, True), (3, False)])
def test_a_wiped_machine_with_a_list_of_itself_founds_no_second_cluster(servers, i, has_leader):
    c = servers().use_secret(secret_of("a")).begin()
    c.wipe(i)
    if not has_leader:
        c.kill(2)
        time.sleep(3)  # The survivor then connects like a new machine.
    c.start(i, members=c.list_of([i]), ready_timeout="1s")
    c.members[i].wait_for("counts it in a running cluster")
    time.sleep(6)
    shows(c.members[i], "defaults, unready, joining")
    c.stop(i)
    if not has_leader:
        c.start(2)
    shows(c.start(i).members[i], VOTES)


def test_a_reader_that_comes_too_late_keeps_its_values(servers, machine):
    c = servers().begin()
    reader = add_reader(c, machine)
    c.stop(reader)
    c.wipe(1, 2, 3)
    c.start().wait_healthy()
    for _ in range(2):
        c.start(reader).members[reader].wait_for("new and empty cluster")
        shows(c.members[reader], "16 workers, values")
        eventually(lambda: "an earlier cluster" in c("check", code=None).out, "check fails")
        assert ", values" in states(c.members[reader])[-1]
        c.stop(reader)
    c.change(5)
    shows(c.start(reader).members[reader], "5 workers")
    kept = c.data(reader) + "/membership/reader.state.previous"
    eventually(lambda: '"16"' in c("export", "--state", kept, code=None).out, "the old values are kept")


# --- the list is the desired state


def test_replacement_and_rollback(servers, machine):
    c = servers().begin()
    new = c.add(machine("billing-3"))
    c.kill(2)
    c.relist(1, new, 3).deploy(new, 1, 3)
    c.await_voters()
    c.relist(1, 2, 3).deploy(2, new, 1, 3)
    c.await_voters()
    shows(c.members[new], "16 workers, values, ready, unlisted")
    c.wait_healthy()


def test_scaling_down_to_one(servers):
    c = servers(5).begin()
    c.kill(4, 5)
    c.relist(1).deploy(3, 2, 1)
    c.await_voters()
    c.kill(2, 3)
    c.change(17)


def test_an_operators_changes_stand(servers, machine):
    c = servers(5).begin()
    added = c.add(machine("billing-5"))
    c("members", "add", 9, "billing-5:7401", "--learner")
    shows(c.start(added, members=c.list_of([*c.nodes, added]), join=1, learner=1).members[added], "learner")
    c.kill(added)
    c("members", "remove", 4, "--yes")
    c.kill(5)
    c.relist(1, 2, 3, 4).deploy(4, 3, 2, 1)
    wanted = ["billing-0", "billing-1", "billing-2", "billing-5 learner"]
    eventually(lambda: c.voters() == wanted, "only the unlisted voter has left")
    time.sleep(SETTLING_TIME + 2)
    equal(c.voters(), wanted)
    shows(c.members[4], "16 workers, values, ready, removed")

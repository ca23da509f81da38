"""Rollouts, last known good values and history, in a fleet of --processes processes."""

import concurrent.futures
import datetime
import itertools
import signal
import threading
import time

import pytest
from harness import PATIENCE, equal, eventually, require

from .fleet import Fleet

REASONS = {"abort": "lost", "unhealthy": "over 5% errors", "hang": "callback"}


def stored(fleet, key):
    entry = fleet.confman("get", key, "--json").json()
    return entry["value"], entry["revision"]


@pytest.fixture
def fleet(request, cluster, cleanup, options):
    assert options.processes >= 7, "a fleet needs 3 members, 2 relays and 2 readers"
    failed_before = request.session.testsfailed
    fleet = cleanup.enter_context(Fleet(cluster(), options.processes))
    fleet.start_all()
    fleet.settle()
    fleet.confman("put", "/shop/mode", "calm", code=1).says("--stages")
    fleet.confman("put", "/shop/mode", "calm", "--now")
    fleet.confman("put", "/shop/limit", 5, "--wait").prints(f"{len(fleet.names)} processes use it")
    equal(set(fleet.ask(fleet.names, "values").values()), {"calm 5"})
    fleet.settle()
    yield fleet
    if request.session.testsfailed > failed_before:
        fleet.save_status()


def outcome(fleet, rollout, may_hold):
    """Waits until the rollout has ended. With `may_hold` it may also hold because no canary is known."""

    def ended():
        time.sleep(0.3)
        shown = fleet.confman("rollout", rollout, "--json").json()
        held = (
            may_hold and shown["state"] == "holding" and shown["cohort"]["unknown"] == shown["cohort"]["size"]
        )
        return shown if held or shown["state"] not in ("running", "holding") else None

    return eventually(ended, f"rollout {rollout} ends")


@pytest.mark.parametrize(
    "harm, killed",
    [
        pytest.param(harm, killed, marks=[] if i == j else [pytest.mark.thorough])
        for i, harm in enumerate(REASONS)
        for j, killed in enumerate(("command", "nothing", "leader"))
    ],
)
def test_harmful_value(fleet, harm, killed):
    """`killed` is "leader", "command" or "nothing". It dies as soon as the first process has the value."""
    confman, mode, cohort = fleet.confman, f"{harm}-{killed}", max(1, len(fleet.names) // 40)
    before, deaths, leader = stored(fleet, "/shop/mode"), len(fleet.deaths), fleet.leader()
    # The bake is shorter than the 10 s after which a crashed process counts as lost.
    command = confman.spawn("put", "/shop/mode", mode, "--stages", f"{cohort},50%,100%", "--bake", "4s")
    eventually(lambda: fleet.users(mode) or command.poll() is not None, "a process takes the value")
    if killed == "leader":
        fleet.stop(leader, kill=True)
    elif killed == "command":
        command.kill()
    killed_at = time.time()
    if killed == "leader":
        confman.leader()
        fleet.start(leader)
    require(fleet.users(mode), "no process has taken the value:", command.poll() and command.communicate())

    # If a canary's source dies too, nobody can tell whether the canary lives. The rollout then holds, and
    # would roll back only after 10 minutes.
    rollout = confman("rollout", "--json").json()["rollouts"][0]["id"]
    ended = outcome(fleet, rollout, may_hold=harm == "abort" and killed == "leader")
    if ended["state"] == "holding":
        confman("rollout", "abort", rollout)
    else:
        require(ended["state"] == "rolled_back" and REASONS[harm] in ended["reason"], ended)
    equal((ended["stage"], ended["changes"][0]["value"]), (1, mode))
    said = command.communicate(timeout=PATIENCE)[1].decode()
    if killed != "command":
        require(command.returncode == 1 and "not changed" in said, command.returncode, said)
    took = datetime.datetime.fromisoformat(ended["changed"]).timestamp() - killed_at

    for name in fleet.names:
        fleet.ready(name)
    fleet.agree(before[0], 5)
    if harm == "hang":  # Only a restart brings the callback back.
        for name in fleet.users(mode):
            fleet.restart(name, kill=True)
    else:
        fleet.settle()
    users = fleet.users(mode)
    require(len(set(users)) == len(users) <= cohort, "a cohort of", cohort, "had the users", users)
    require(leader not in users, "the leader has taken the value")
    equal(sorted(fleet.deaths[deaths:]), sorted((name, -signal.SIGABRT) for name in users if harm == "abort"))
    equal(stored(fleet, "/shop/mode"), before)
    print(
        f"{len(users)} of {len(fleet.names)} had it; {ended['state']} {took:.1f} s later: {ended['reason']}"
    )


def test_good_rollouts_during_restarts(fleet, options):
    count = 20 if options.thorough else 2
    done, restarted, deaths = threading.Event(), [], len(fleet.deaths)
    # Members, relays and readers are spread evenly, so that each kind restarts during the rollouts.
    kinds = (fleet.members, fleet.relays, fleet.readers)
    order = [name for _, name in sorted((i / len(k), name) for k in kinds for i, name in enumerate(k))]

    def restart_all():
        for name in itertools.cycle(order):
            if done.is_set() and len(restarted) >= len(order):
                return
            fleet.restart(name)
            restarted.append(name)
            done.wait(max(0.2, 8 / len(order)))

    stages = "1,10%,100%" if len(order) >= 50 else "1,100%"
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        restarting = pool.submit(restart_all)
        try:
            for number in range(1, count + 1):
                mode = f"good-{number}"
                ended = fleet.confman("put", "/shop/mode", mode, "--stages", stages, "--bake", "1s", "--json")
                equal(ended.json()["state"], "promoted")
                equal(stored(fleet, "/shop/mode"), (mode, ended.json()["revision"]))
                if restarting.done():
                    break
        finally:
            meanwhile = list(restarted)
            done.set()
        restarting.result()
    require(set(meanwhile) & set(fleet.members), "no member has restarted during the rollouts")
    fleet.agree(f"good-{count}", 5)
    fleet.settle()
    equal((fleet.deaths[deaths:], fleet.confman("fleet", "--json").json()["lost"]), ([], 0))
    members = sum(name in fleet.members for name in meanwhile)
    print(f"{count} promoted during {len(meanwhile)} restarts, {members} of them of members")


def test_restarted_processes_agree_after_a_forced_value(fleet):
    confman, mode = fleet.confman, stored(fleet, "/shop/mode")[0]
    confman("put", "/shop/limit", 8, "--wait")
    confman("put", "/shop/limit", "9oo", code=1).says("shop 1.0")
    for bad in ("9oo", "5000"):
        confman("put", "/shop/limit", bad, "--force", "--wait", code=1)
    # One relay and one reader have a saved state, and the other two have none.
    for name in (*fleet.readers[:2], *fleet.relays[:2], fleet.leader()):
        equal((name, fleet.restart(name)), (name, f"{mode} 8"))
    fleet.agree(mode, 8)
    fleet.settle()

    def all_refuse():
        usage = confman("fleet", "/shop/limit", "--json").json()["keys"][0]
        live = [group for group in usage["groups"] if group["source"] != "unreachable"]
        groups = [(group["source"], group.get("value"), group["processes"]) for group in live]
        return (usage["split"], groups) == (False, [("refused", "8", len(fleet.names))])

    eventually(all_refuse, "all processes report the refusal, and use the value 8")
    confman("check", "--skip", "disk", code=1).prints("values", "/shop/limit")
    confman("put", "/shop/limit", 5, "--wait")


def test_history_survives_restarts_and_a_restore(fleet):
    confman, mode = fleet.confman, stored(fleet, "/shop/mode")[0]
    first = confman.put("/shop/limit", "11", "--actor", "ann", "-m", "more orders")
    confman("erase", "/shop/limit", "--actor", "bob", "-m", "use the default")
    confman("backup", "early")  # One member now has a snapshot, and the others have only their logs.
    confman("put", "/shop/limit", 12, "--wait", "--actor", "cid")

    def histories():
        return [fleet.ask(fleet.members, f"history {key}") for key in ("/shop/limit", "/shop/mode")]

    def listed():
        return confman("history", "/shop/limit", "--json").json()["changes"]

    expected, expected_list = histories(), listed()
    equal([len(set(answers.values())) for answers in expected], [1, 1])
    equal(
        [(c["kind"], c.get("value"), c["actor"], c["comment"]) for c in expected_list[-3:]],
        [
            ("put", "11", "ann", "more orders"),
            ("erase", None, "bob", "use the default"),
            ("put", "12", "cid", ""),
        ],
    )

    def restart_members(**once):
        for name in fleet.members:
            fleet.stop(name, kill=True)
        for name in fleet.members:
            fleet.start(name, **once)
        for name in fleet.members:
            fleet.ready(name)
        equal(histories(), expected)
        equal(listed(), expected_list)

    restart_members()
    fleet.settle()
    rollout = confman("put", "/shop/limit", 13, "--stages", "--bake", "1h", "--detach", "--json").json()["id"]
    eventually(lambda: f"{mode} 13" in fleet.ask(fleet.names, "values").values(), "a canary has the value")
    confman("backup", "backup")
    for name in fleet.members:
        fleet.options[name].update(cluster="restored", directory=confman.path(f"{name}-restored"))
    restart_members(restore=confman.path("backup"), replaces="shop")
    equal(outcome(fleet, rollout, may_hold=False)["state"], "aborted")
    fleet.agree(mode, 12)
    fleet.settle()
    confman("rollback", "/shop/limit", first, "--yes", "--wait")
    equal(set(fleet.ask(fleet.names, "values").values()), {f"{mode} 11"})

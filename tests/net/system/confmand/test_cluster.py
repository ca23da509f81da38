"""Cases about the cluster itself: sessions, large values, snapshots, backups, members, leadership."""
import os

from harness import equal, eventually, require
from .api import MAX_VALUE_BYTES, NODES


def open_session(c, i, time_to_live=60000):
    answer = c.ask(i, "POST", f"/v1/sessions?ttl_ms={time_to_live}").expect(201)
    said = answer.json()
    equal(said["ttl_ms"], time_to_live, "a session")
    answer.expect(201, Location=f"/v1/sessions/{said['session']}")
    return said["session"]


def test_a_repeated_write_gets_the_first_answer(c):
    session = open_session(c, 2)
    key = "/v1/kv/once/a"
    first = c.ask(1, "PUT", key, b"one", Idempotency_Key=f"{session}-1").expect(201)
    c.ask(3, "PUT", key, b"by another").expect(200)
    for i in NODES:
        again = c.ask(i, "PUT", key, b"one", Idempotency_Key=f"{session}-1")
        again.expect(201, ETag=first.headers["ETag"], X_Confman_Version=first.version)
        equal(again.json(), first.json(), f"the answer of node {i}")
        got = c.ask(i, "GET", key + "?consistency=linearizable").expect(200, Confman_Key_Version="2")
        equal(got.body, b"by another", "the value, written once")
    gone = c.ask(2, "DELETE", key, Idempotency_Key=f"{session}-2").expect(200).json()
    equal(c.ask(3, "DELETE", key, Idempotency_Key=f"{session}-2").expect(200).json(), gone, "a DELETE again")
    equal(gone["existed"], True, "what the first DELETE erased")
    # A refusal is an answer too.
    wrong = {"If_Match": '"1"', "Idempotency_Key": f"{session}-3"}
    for i in NODES:
        c.ask(i, "PUT", key, b"x", **wrong).expect_problem(412, "compare_failed")
    absent = {"If_None_Match": "*", "Idempotency_Key": f"{session}-4-4"}
    made, again = (c.ask(i, "PUT", key, b"y", **absent).expect(201).json() for i in (1, 2))
    equal(again, made, "a put if absent, again")
    # 4 says that all answers below it have arrived.
    c.ask(1, "PUT", key, b"one", Idempotency_Key=f"{session}-1").expect_problem(410, "session_expired")
    c.ask(1, "DELETE", f"/v1/sessions/{session}").expect(200)


def test_an_idempotency_key_that_is_used_for_another_request_is_refused(c):
    session = open_session(c, 1)
    key, other = "/v1/kv/reused/a", "/v1/kv/reused/b"

    def refused_everywhere(sequence, *requests):
        for i in NODES:
            for method, target, body, headers in requests:
                answer = c.ask(i, method, target, body, Idempotency_Key=f"{session}-{sequence}", **headers)
                answer.expect_problem(422, "idempotency_key_reused")
    others = (("PUT", key, b"two", {}), ("PUT", other, b"one", {}), ("DELETE", key, None, {}),
              ("DELETE", other, None, {}), ("PUT", key, b"one", {"If_Match": '"1"'}))
    first = c.ask(1, "PUT", key, b"one", Idempotency_Key=f"{session}-1").expect(201).json()
    refused_everywhere(1, *others)
    c.ask(2, "PUT", key, b"two").expect(200)  # now only the history knows the first request
    refused_everywhere(1, *others)
    for i in NODES:
        equal(c.ask(i, "PUT", key, b"one", Idempotency_Key=f"{session}-1").json(), first, "the same request")
    c.ask(2, "PUT", key, b"x", If_Match='"1"', Idempotency_Key=f"{session}-2").expect(412)
    refused_everywhere(2, ("PUT", key, b"x", {}), ("PUT", other, b"x", {"If_Match": '"1"'}))
    c.ask(3, "DELETE", key, Idempotency_Key=f"{session}-3").expect(200)
    refused_everywhere(3, ("PUT", key, b"two", {}), ("DELETE", other, None, {}))
    equal(c.ask(1, "GET", "/v1/kv?prefix=/reused/&consistency=linearizable").json()["count"], 0, "keys")


def test_without_a_history_a_member_remembers_the_requests_that_it_has_seen(c):
    with c.alone("--history-bytes", "0", "--keep-format"):
        once = {"Idempotency_Key": f"{open_session(c, 5)}-1"}
        first = c.ask(5, "PUT", "/v1/kv/a", b"one", **once).expect(201).json()
        c.ask(5, "PUT", "/v1/kv/a", b"two").expect(200)
        c.ask(5, "PUT", "/v1/kv/a", b"two", **once).expect_problem(422, "idempotency_key_reused")
        equal(c.ask(5, "PUT", "/v1/kv/a", b"one", **once).json(), first, "the same request")
        c.ask(5, "GET", "/v1/history/a").expect_problem(410, "compacted")


def test_a_session_ends(c):
    session = open_session(c, 1)
    own, key = f"/v1/sessions/{session}", "/v1/kv/once/b"
    equal(c.ask(2, "POST", own).expect(200).json(), {"session": session, "open": True}, "kept alive")
    c.ask(3, "DELETE", own).expect(200)
    for method in ("POST", "DELETE"):
        c.ask(1, method, own).expect_problem(410, "session_expired")
    c.ask(1, "PUT", key, b"x", Idempotency_Key=f"{session}-1").expect_problem(410, "session_expired")
    c.ask(1, "GET", "/v1/kv/once/b?consistency=linearizable").expect_problem(404, "key_not_found")
    short = open_session(c, 1, 1)

    def expired():
        c.ask(1, "PUT", "/v1/kv/once/clock", b"x")  # the log's time goes on with writes
        return c.ask(1, "PUT", "/v1/kv/once/b", b"x", Idempotency_Key=f"{short}-1").status == 410
    eventually(expired, "a session of 1 ms has ended")


def test_idempotency_keys_that_are_not_understood_are_refused(c):
    key = "/v1/kv/once/c"
    for header in ("1", "1-", "-1", "1-0", "0-1", "1-2-3", "1-2-1-1", "a-1", "1-2x", "1 - 2"):
        c.ask(1, "PUT", key, b"x", Idempotency_Key=header).expect_bad_request("Idempotency-Key")
    c.ask(1, "PUT", key, b"x", If_Match="*", Idempotency_Key="1-1").expect_bad_request()
    c.ask(1, "PUT", key + "?actor=a", b"x", Idempotency_Key="1-1").expect_bad_request("actor=", "omit one")
    for ttl in ("0", "604800001", "x", "-1"):
        c.ask(1, "POST", f"/v1/sessions?ttl_ms={ttl}").expect_bad_request()
    c.ask(1, "GET", key + "?consistency=linearizable").expect_problem(404, "key_not_found")


def test_large_values_go_in_pieces(c):
    value = os.urandom(MAX_VALUE_BYTES)
    with c.watch(3, "/v1/watch?prefix=/large/") as events:
        put = c.ask(2, "PUT", "/v1/kv/large/a", value).expect(201)
        _, event, data = events.next()
    equal((event, data.get("value_bytes"), "value" in data), ("put", len(value), False), "a large change")
    for i in NODES:
        got = c.ask(i, "GET", f"/v1/kv/large/a?at_least={put.version}").expect(200, ETag=put.headers["ETag"])
        require(got.body == value, "the value from node", i, "differs")
        equal(c.ask(i, "HEAD", "/v1/kv/large/a").expect(200, Content_Length=str(len(value))).body, b"")
    listed = c.ask(1, "GET", f"/v1/kv?prefix=/large/&at_least={put.version}").expect(200).json()["entries"]
    equal([(e["key"], e.get("value_bytes"), "value" in e) for e in listed], [("/large/a", len(value), False)])
    other = os.urandom(MAX_VALUE_BYTES)
    once = {"If_Match": put.headers["ETag"], "Idempotency_Key": f"{open_session(c, 1)}-1"}
    first = c.ask(1, "PUT", "/v1/kv/large/a", other, **once).expect(200).json()
    equal(c.ask(3, "PUT", "/v1/kv/large/a", other, **once).expect(200).json(), first, "a large put, again")
    require(c.ask(2, "GET", "/v1/kv/large/a?consistency=linearizable").body == other, "the second value")
    c.ask(1, "DELETE", "/v1/kv/large/a").expect(200)


def test_snapshots_are_taken_on_request(c):
    at = c.ask(1, "PUT", "/v1/kv/snapshot", b"x").version
    for i in NODES:
        c.ask(i, "GET", f"/v1/kv/snapshot?at_least={at}").expect(200)
        taken = c.ask(i, "POST", "/v1/snapshot").expect(200).json()["version"]
        require(int(taken.split(":")[1]) >= int(at.split(":")[1]), "a snapshot of", taken)
        equal(c.ask(i, "GET", "/v1/status").json()["snapshot"], int(taken.split(":")[1]), "in the status")


def test_backups_go_where_the_operator_allows(c):
    c.ask(2, "POST", "/v1/backup?name=a").expect_problem(403, "backups_disabled")
    for name in ("", "..", "../a", "a/b", "/a", "%2e%2e%2fa", ".a", "a%00", "a" * 129):
        c.ask(1, "POST", f"/v1/backup?name={name}").expect_bad_request()
    c.ask(1, "POST", "/v1/backup").expect_bad_request()
    equal(os.listdir(c.backups()), [], "the directory of backups")
    c.put_and_read(1, "/backup", b"kept")
    equal(c.ask(1, "POST", "/v1/backup?name=one").expect(201).json()["name"], "one", "the backup's name")
    equal(os.listdir(c.backups()), ["one"], "the directory of backups")
    c.ask(1, "POST", "/v1/backup?name=one").expect_problem(409, "backup_exists")


def test_a_backup_begins_a_new_cluster(c):
    file = os.path.join(c.backups(), "one")
    new = {"members": (5,), "directory": "restored"}
    require("not empty" in c.refused(5, "--restore", file, members=(5,), directory="data1", cluster="other"))
    c.refused(5, "--restore", file, cluster="http-test", **new)  # the name that the backup's cluster has
    c.refused(5, "--restore", c.path("node1.log"), cluster="other", **new)
    for flags in (("--replaces", "other"), ("--keep-revisions", "--revisions-above", "5")):
        said = c.refused(5, "--restore", file, *flags, "--check", cluster="other", **new)
        require(flags[0] in said, "a check of", flags, "gives", said)
    c.bring_up(5, "--restore", file, cluster="other", **new)
    equal(c.ask(5, "GET", "/v1/kv/backup").expect(200).body, b"kept", "a value from the backup")
    c.ask(5, "PUT", "/v1/kv/backup", b"changed").expect(200)
    equal(c.ask(1, "GET", "/v1/kv/backup?consistency=linearizable").body, b"kept", "in the first cluster")
    equal(c.stop(5), 0, "the exit status")
    # The flag is left in a unit file, and the backup has gone long since.
    os.rename(file, file + "-moved")
    c.bring_up(5, "--restore", file, cluster="other", **new)
    equal(c.ask(5, "GET", "/v1/kv/backup").expect(200).body, b"changed", "after a second start")
    require("--restore is ignored" in c.log_of(5), "a flag is passed over in silence:", c.log_of(5))
    equal(c.stop(5), 0, "the exit status")
    for source, cluster in ((file + "-moved", "other"), (file, "yet-another")):
        require("not empty" in c.refused(5, "--restore", source, cluster=cluster, **new), source, cluster)


def test_a_lost_majority_is_recovered_only_if_that_is_meant(c):
    """Of the restored cluster: its one member's directory is what is left."""
    lost = c.path("restored")
    new = {"members": (5,), "cluster": "third", "directory": "recovered"}
    require("--acknowledged-writes-may-be-lost" in c.refused(5, "--recover-from", lost, **new), "no remedy")
    require(not os.path.exists(c.path("recovered")), "a refusal made the directory")
    for wanted in (b"changed", b"recovered"):  # the second start has the flags still
        c.bring_up(5, "--recover-from", lost, "--acknowledged-writes-may-be-lost", **new)
        equal(c.ask(5, "GET", "/v1/kv/backup").expect(200).body, wanted, "the last value")
        c.ask(5, "PUT", "/v1/kv/backup", b"recovered").expect(200)
        equal(c.stop(5), 0, "the exit status")


def test_changes_of_members_that_make_no_sense_are_refused(c):
    lead, follower = c.leader(), c.followers()[0]
    before = c.ask(lead, "GET", "/v1/members").json()
    for query in ("", "?add=4", "?add=x,127.0.0.1:1", "?add=4,nowhere", "?add=0,127.0.0.1:1", "?remove=x",
                  "?priority=1,256", "?priority=1,x", "?address=1,", "?ad=4,127.0.0.1:1",
                  "?address=1,127.0.0.1"):
        c.ask(lead, "POST", "/v1/members" + query).expect_bad_request()
    for target in (f"?add={lead},{c.addresses[lead]}", f"/{follower}/promote"):
        c.ask(lead, "POST", "/v1/members" + target).expect_problem(409, "already_a_member")
    c.ask(lead, "POST", f"/v1/members?add=9,{c.addresses[follower]}").expect_problem(400, "bad_address")
    for target in ("?remove=9", "?promote=9", "?priority=9,2", "/9/demote"):
        c.ask(lead, "POST", "/v1/members" + target).expect_problem(404, "not_a_member")
    c.ask(lead, "DELETE", "/v1/members/9").expect_problem(404, "not_a_member")
    c.ask(lead, "POST", "/v1/members?remove=1&remove=2&remove=3").expect_problem(409, "last_voter")
    c.ask(lead, "POST", "/v1/members?remove=1&demote=1").expect_problem(400, "bad_change")
    c.ask(lead, "POST", "/v1/leader?to=9").expect_problem(404, "not_a_member")
    unknown = "POST /v1/members?promote=9", "DELETE /v1/members/9", "POST /v1/leader?to=9"
    # The leader may know a member that the follower does not know yet.
    for request in ("POST /v1/members?remove=1", "DELETE /v1/members/1", "POST /v1/leader", *unknown):
        method, target = request.split()
        c.ask(follower, method, target).expect(307, Location=f"http://127.0.0.1:{c.http[lead]}{target}")
    equal(c.ask(lead, "GET", "/v1/members").json(), before, "the members after refused changes")


def kind(c, i):
    """What the leader says that node i is."""
    return c.ask(c.leader(), "GET", "/v1/members").json()["members"].get(str(i), {}).get("kind")


def change(c, method, target):
    """On whoever leads; a leader that is new, or still busy with a change, is asked again."""
    def done():
        return (answer := c.ask(c.leader(), method, target)).status not in (307, 409, 503) and answer
    return eventually(done, f"{method} {target}").expect(200)


def test_a_node_joins_through_a_follower(c):
    follower = c.followers()[0]
    c.bring_up(4, "--join", members=(follower, 4))
    eventually(lambda: kind(c, 4) == "voter", "node 4 is a voter")
    at = c.ask(4, "PUT", "/v1/kv/join", b"from the new one").expect(201).version
    for i in NODES + (4,):
        c.ask(i, "GET", f"/v1/kv/join?at_least={at}").expect(200)
    states = {c.ask(i, "GET", "/v1/status").json()["state_hash"] for i in NODES + (4,)}
    equal(len(states), 1, f"states {states}")


def test_leadership_is_handed_over_on_request(c):
    for target in (4, NODES[0], NODES[1], 4):
        lead = c.leader()
        equal(c.ask(lead, "POST", f"/v1/leader?to={target}").expect(200).json()["leader"], target)
        equal(c.leader(), target, "who leads")
        c.ask(lead, "PUT", "/v1/kv/handed/over", b"x")


def test_the_leader_is_removed_and_its_id_used_again(c):
    equal(c.leader(), 4, "who leads")
    at = c.ask(1, "PUT", "/v1/kv/removed", b"x").version
    change(c, "DELETE", "/v1/members/4")
    eventually(lambda: c.leader() != 4, "another node leads")
    equal(kind(c, 4), None, "node 4")
    for i in NODES:
        c.ask(i, "GET", f"/v1/kv/removed?at_least={at}&consistency=linearizable").expect(200)
    c.kill(4)
    c.bring_up(4, "--join", "--learner", members=(1, 4), directory="4-again")
    equal(kind(c, 4), "learner", "what node 4 is now")
    equal(c.ask(4, "GET", f"/v1/kv/removed?at_least={at}").expect(200).body, b"x", "at the learner")


def test_learners_are_promoted_and_demoted_and_several_change_at_once(c):
    change(c, "POST", "/v1/members/4/promote")
    equal(kind(c, 4), "voter", "node 4 when promoted")
    change(c, "POST", "/v1/members/4/demote")
    equal(kind(c, 4), "learner", "node 4 when demoted")
    change(c, "POST", f"/v1/members?learner=5,{c.addresses[5]}&promote=4&priority=1,3")
    now = c.ask(c.leader(), "GET", "/v1/members").json()["members"]
    equal((now["4"]["kind"], now["5"]["kind"], now["1"]["priority"], now["5"]["address"]),
          ("voter", "learner", 3, c.addresses[5]), "three changes at once")
    change(c, "POST", "/v1/members?remove=4&remove=5&priority=1,1")
    equal(sorted(c.ask(c.leader(), "GET", "/v1/members").json()["members"]), ["1", "2", "3"], "the members")
    c.kill(4)


def test_a_wiped_member_is_refused_until_its_id_is_removed(c):
    at = c.ask(1, "PUT", "/v1/kv/wiped", b"kept").version
    c.kill(3)
    c.start(3, directory="3-empty")
    eventually(lambda: "with a different data directory" in c.log_of(3), "node 3 is told why it is refused")
    for target in ("/readyz", "/v1/kv/wiped", "/v1/kv?prefix=/wiped"):  # not: there is no such key
        c.ask(3, "GET", target).expect_problem(503, "not_ready")
    change(c, "DELETE", "/v1/members/3?force=1")
    c.kill(3)
    c.bring_up(3, "--join", members=(1, 3), directory="3-empty-again")
    eventually(lambda: kind(c, 3) == "voter", "node 3 is a voter again")
    equal(c.ask(3, "GET", f"/v1/kv/wiped?at_least={at}").expect(200).body, b"kept", "at the wiped member")

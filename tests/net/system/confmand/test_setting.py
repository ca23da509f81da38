"""Cases about declared settings: validation, the fleet, rollouts and durable history."""

import json
import os

from harness import Unavailable, built, equal, eventually, require
from .api import GUESTS, NODES, ApiCluster, answer_on

LONE = GUESTS[1]
MANY_CHANGES = [{"key": f"/many/{n}", "value": "1"} for n in range(70)]


def refusal(answer):
    """The kind and the message of the first refusal."""
    first = answer.expect_problem(422, "bad_value")["refusals"][0]
    return first["kind"], first["text"]


def stored(c, key):
    answer = c.ask(1, "GET", f"/v1/kv{key}?consistency=linearizable")
    return answer.body.decode() if answer.status == 200 else None


def start(c, query, *changes, i=1):
    return c.ask(i, "POST", "/v1/rollouts?" + query, json.dumps({"changes": changes}))


def reaches(c, started, state):
    target = started.expect(201).headers["Location"]
    outcome = eventually(lambda: (now := c.ask(1, "GET", target).expect(200).json())["ended"] and now, target)
    equal(outcome["state"], state, f"the outcome ({outcome['reason']})")
    return outcome


def test_settings_are_listed_and_writes_are_validated(c):
    with c.shops():
        listed = c.ask(1, "GET", "/v1/settings?prefix=/shop/t").expect(200).json()
        timeout = {"type": "duration", "description": "How long to wait for the bank", "default": "250ms"}
        timeout |= {"min": "1ms", "max": "1min", "has_check": False, "programs": ["shop 2.4.1"]}
        timeout["kind"] = "duration"
        equal([s["declarations"] for s in listed["settings"]], [[timeout]], "timeout")
        page = c.ask(1, "GET", "/v1/settings?limit=2&start_after=/shop/banner").json()
        equal([s["key"] for s in page["settings"]], ["/shop/password", "/shop/quota"], "a page of settings")
        equal((page["more"], page["next_start_after"]), (True, "/shop/quota"), "the next page")

        good = c.ask(1, "PUT", "/v1/kv/shop/timeout", b"5s").json()["revision"]
        session = c.ask(1, "POST", "/v1/sessions").json()["session"]
        with_headers = ("", {"If_Match": "*"}), ("", {"Idempotency_Key": f"{session}-1"})
        for query, headers in (("", {}), ("?actor=ann", {}), ("?dry_run=1", {}), *with_headers):
            kind, message = refusal(c.ask(2, "PUT", "/v1/kv/shop/timeout" + query, b"5oo", **headers))
            require(kind == "bad_value" and "shop 2.4.1" in message, kind, message)
        refusal(c.ask(2, "PUT", "/v1/kv/shop/timeout", b"9" * (1 << 20)))
        kind, message = refusal(c.ask(1, "PUT", "/v1/kv/shop/timeuot", b"5s"))
        require(kind == "unknown_key" and "/shop/timeout" in message, kind, message)
        for query, status in ("?dry_run=1", 200), ("", 201):
            answer = c.ask(1, "PUT", "/v1/kv/shopp/timeout" + query, b"5s").expect(status)
            (warning,) = answer.json()["warnings"]
            require(warning["kind"] == "unknown_key" and "/shop/timeout" in warning["text"], warning)
        c.ask(1, "DELETE", "/v1/kv/shopp/timeout").expect(200)
        dry_run = c.ask(1, "PUT", "/v1/kv/shop/timeout?dry_run=1", b"6s").expect(200).json()
        equal(dry_run, {"dry_run": True, "settings": ["/shop/timeout"], "needs_trial": False}, "a dry run")
        c.ask(1, "PUT", "/v1/kv/shop/timeout?dry_run=1", b"6s", If_Match='"1"').expect(412)
        c.ask(1, "DELETE", "/v1/kv/shop/timeout?dry_run=1").expect(200)
        forced = "/v1/kv/shop/timeout?dry_run=1&force=1&actor=ann&comment=why"
        c.ask(1, "PUT", forced, b"5oo").expect(200)
        c.ask(1, "PUT", forced, b"5oo", If_Match='"1"').expect(412)
        for query in ("force=1", "skip_trial=1", "now=yes", "dry_run=1&actor="):
            c.ask(1, "PUT", "/v1/kv/shop/timeout?" + query, b"6s").expect_bad_request()
        equal(stored(c, "/shop/timeout"), "5s", "after refusals and dry runs")

        bad = c.ask(1, "PUT", "/v1/kv/shop/timeout?force=1&actor=ann&comment=why", b"5oo").expect(200).json()
        newest = c.ask(1, "GET", "/v1/history/shop/timeout").json()["changes"][0]
        require("force" in newest["comment"] and "why" in newest["comment"], "the note is", newest)

        def groups():
            usage = c.ask(1, "GET", "/v1/fleet?key=/shop/timeout").expect(200).json()["keys"][0]
            return [(g["source"], g["processes"], g["revision"], g.get("value")) for g in usage["groups"]]

        eventually(lambda: groups() == [("refused", 3, good, "5s")], "all processes refuse the value")
        group = c.ask(1, "GET", "/v1/fleet?key=/shop/timeout").json()["keys"][0]["groups"][0]
        equal(sorted(group["names"]), ["host-1", "host-2", "host-3"], "the processes")
        back = "/v1/rollback?key=/shop/timeout&actor=ann&to="
        c.ask(1, "POST", f"{back}{good}&dry_run=1", If_Match=f'"{bad["revision"]}"').expect(200)
        done = c.ask(1, "POST", f"{back}{good}", If_Match=f'"{bad["revision"]}"').expect(200).json()
        refusal(c.ask(1, "POST", f"{back}{bad['revision']}&seen={done['revision']}"))
        equal(stored(c, "/shop/timeout"), "5s", "after the rollback")

        quota = "/v1/kv/shop/quota"
        equal(refusal(c.ask(1, "PUT", quota, b'{"rate": 9}'))[0], "staged", "a staged setting")
        equal(refusal(c.ask(1, "PUT", quota + "?now=1", b'{"rtae": 9}'))[0], "unknown_field", "a field")
        quick = c.ask(1, "PUT", quota + "?now=1&dry_run=1&skip_trial=1", b'{"burst": 1}').expect(200)
        equal(quick.json()["needs_trial"], True, "without a trial")
        for query in ("?now=1", "?now=1&dry_run=1"):
            require("below rate" in refusal(c.ask(3, "PUT", quota + query, b'{"burst": 1}'))[1], "the trial")
        c.ask(3, "PUT", quota + "?now=1", b'{"rate": 9}').expect(201)
        c.ask(3, "DELETE", quota + "?now=1").expect(200)

        # A retry gets the first answer, although the trial and then the catalog would now refuse it.
        def put_rate(i, sequence):
            return c.ask(i, "PUT", quota + "/rate?now=1", b"7", Idempotency_Key=f"{session}-{sequence}")

        first = put_rate(1, 1).expect(201).json()
        for changes in ((("/rate", b"5"), ("/burst", b"6")), (("", b'{"rate": 9}'),)):
            for field, value in changes:
                c.ask(2, "PUT", f"{quota}{field}?force=1&actor=ann", value)
            equal(put_rate(2, 1).expect(201).json(), first, "the answer to a retry")
            refusal(put_rate(2, 2))
        equal(stored(c, "/shop/quota/rate"), "5", "after the retries")
        for field in ("/rate", "/burst", ""):
            c.ask(2, "DELETE", f"{quota}{field}?force=1&actor=ann").expect(200)

        for value in (b"first-secret", b"second-secret"):
            c.ask(1, "PUT", "/v1/kv/shop/password?actor=ann", value)
        started = start(c, "actor=ann&bake=1h", {"key": "/shop/password", "value": "third-secret"})
        history = "history/shop/password"
        for target in ("settings", "fleet", "rollouts", history, history + "?truncate=100"):
            body = c.ask(1, "GET", "/v1/" + target).expect(200).body
            require(b"-secret" not in body + started.body, target, "shows a secret:", body)
        equal(c.ask(1, "GET", "/v1/" + history).json()["changes"][-1]["value_kept"], False, "a secret's past")
        c.ask(1, "POST", started.expect(201).headers["Location"] + "/abort").expect(200)
        equal(stored(c, "/shop/password"), "second-secret", "a read of the key")


def test_a_member_that_lags_validates_against_the_current_state(c):
    quota = "/v1/kv/shop/quota"

    def put_rate_after(method, body=None):
        """A paused follower finds the request waiting, and has not applied the leader's last write."""
        leader, follower = c.leader(), c.followers()[0]
        c.ask(follower, "GET", f"{quota}?consistency=linearizable")
        with c.members[follower].paused():
            os.waitid(os.P_PID, c.members[follower].pid, os.WSTOPPED)
            changed = c.ask(leader, method, quota + "?force=1&actor=ann", body)
            require(changed.status in (200, 201), changed.body)
            request = f"PUT {quota}/rate?now=1 HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 1\r\n\r\n7"
            connection = c.connect(follower, request.encode())
        with connection:
            return answer_on(connection, quota + "/rate?now=1")

    with c.shops():
        for _ in range(5):
            equal(refusal(put_rate_after("PUT", b'{"rate": 9}'))[0], "hidden_field", "below a new value")
            put_rate_after("DELETE").expect(201)
            c.ask(1, "DELETE", quota + "/rate?force=1&actor=ann").expect(200)


def test_rollouts_end_by_themselves_or_by_request(c):
    with c.shops():
        quota = {"key": "/shop/quota", "value": '{"rate": 13}'}
        outcome = reaches(c, start(c, "actor=ann&stages=1&bake=1m", quota), "rolled_back")
        require("over 5% errors" in outcome["reason"] and outcome["stage"] == 1, outcome)
        equal((type(outcome["id"]), outcome["revision"]), (int, 0), "the id, and the revision of a promotion")
        equal(stored(c, "/shop/quota"), None, "after a rollback")
        refusal(start(c, "actor=ann", {"key": "/shop/quota", "value": "{"}))
        refusal(start(c, "actor=ann&dry_run=1", {"key": "/shop/quota", "value": '{"burst": 1}'}))
        for query in ("actor=ann", "actor=ann&dry_run=1"):
            start(c, query, {**quota, "revision": 1}).expect_problem(412, "compare_failed")
            start(c, query, {"key": "/undeclared", "value": "1"}).expect_problem(409, "rollout_not_started")
            start(c, query + "&stages=zone=mars", quota).expect_problem(409, "rollout_not_started")
        equal(start(c, "actor=ann&dry_run=1", quota).expect(200).json()["settings"], ["/shop/quota"])

        started = start(c, "actor=ann&bake=1h", {"key": "/shop/timeout", "value": "8s"}, *MANY_CHANGES)
        large = started.expect(201).json()
        equal((len(large["changes"]), large["more_changes"]), (64, 7), "the listed and the other keys")
        for query in ("actor=ann", "actor=ann&dry_run=1"):
            second = start(c, query, {"key": "/shop/timeout", "value": "9s"})
            second.expect_problem(409, "rollout_not_started", "is in rollout")
        c.ask(1, "POST", started.headers["Location"] + "/abort").expect(200)

        seven = {"key": "/shop/quota", "value": '{"rate": 7}', "revision": 0}
        both = seven, {"key": "/shop/timeout", "value_base64": "N3M="}
        outcome = reaches(c, start(c, "actor=ann&comment=more&stages=1&bake=100ms", *both), "promoted")
        equal(outcome["stages"], ["trial", "1", "100%"], "the stages")
        equal((stored(c, "/shop/quota"), stored(c, "/shop/timeout")), ('{"rate": 7}', "7s"), "both keys")

        erase = {"key": "/shop/quota", "erase": True}
        for action, other, value in (("abort", "promote", '{"rate": 7}'), ("promote", "abort", None)):
            started = start(c, "actor=ann&bake=1h", erase, i=2).expect(201)
            target = started.headers["Location"]
            c.ask(3, "POST", f"{target}/{action}", Origin="http://example.org").expect(403)
            c.ask(3, "POST", f"{target}/{action}?actor={'x' * 300}").expect_bad_request()
            for _ in range(2):
                c.ask(3, "POST", f"{target}/{action}?actor=bob").expect(200)
            c.ask(3, "POST", f"{target}/{other}").expect_problem(409, "rollout_ended")
            equal(stored(c, "/shop/quota"), value, "after " + action)
            equal(c.ask(3, "GET", "/v1/rollouts").json()["rollouts"][0]["id"], started.json()["id"], "newest")
    for method, target in (("GET", "/0"), ("GET", "/999999999"), ("POST", "/999999999/abort"), ("GET", "/x")):
        c.ask(1, method, "/v1/rollouts" + target).expect_problem(404, "not_found")
    for query in ("", "actor=a&stages=x%25", "actor=a&bake=5", "actor=a&bake=-1s", "actor=a&tolerate=200%25"):
        start(c, query, quota).expect_bad_request()
    start(c, "actor=a&bake=8d", quota).expect_bad_request("at most 7 days")
    for changes in ((), (quota, quota), (1,), ({**quota, "rev": 1},), ({**quota, "erase": True},)):
        start(c, "actor=a", *changes).expect_bad_request()
    for fields in ({}, {"value": 1}, {"value_base64": "!"}):
        start(c, "actor=a", {"key": "/a", **fields}).expect_bad_request()
    large = start(c, "actor=a", {"key": "/a", "value": "x" * (2 << 20)})
    large.expect_problem(413, "value_too_large", "larger than 2 MiB: split it")
    repeated = b'{"changes": [{"key": "/a", "value": "1", "erase": true, "erase": false}]}'
    with_nul = json.dumps({"changes": [quota]}).encode() + b"\0more"
    for body in (b"", b"[" * 1000000, b'{"changes": "\xff"}', repeated, with_nul):
        c.ask(1, "POST", "/v1/rollouts?actor=a", body).expect_bad_request()


def test_a_trial_that_the_cluster_cannot_start_writes_nothing(c, proxy):
    def lose_the_trial(data):
        if b'"burst": 4711' in data:
            raise ConnectionResetError

    with ApiCluster(c.build, c.path("lossy")) as lossy:
        direct = dict(lossy.addresses)
        lossy.addresses |= {i: proxy(direct[i], on_upload=lose_the_trial).address for i in NODES}
        for i in NODES:
            lossy.start(i, listen=direct[i])
        lossy.wait_ready()
        with lossy.shops():
            answer = lossy.ask(lossy.leader(), "PUT", "/v1/kv/shop/quota?now=1", b'{"burst": 4711}')
            answer.expect_problem(503, "trial_unanswered", "did not start the trial", "Nothing was written")


def test_a_value_that_is_too_large_for_a_trial_needs_force(c, process):
    if not os.path.exists(host := built(c.build, "confman_cli_host")):
        raise Unavailable("confman_cli_host, which has a string setting with a check, isn't built")
    with c.alone("--max-value-bytes", str(5 << 20)):
        reader = "reader=1", "name=one", "settings=1", "program=billing", f"{LONE}={c.addresses[LONE]}"
        process(host, *reader, "cluster=alone")
        eventually(lambda: c.metric(LONE, "confman_catalogs") == 2, "a catalog besides confmand's own")
        answer = c.ask(LONE, "PUT", "/v1/kv/billing/mode", b"x" * (4 << 20))
        answer.expect_bad_request("but the limit is", "or skip the checks with force=1")


def test_a_new_cluster_has_durable_history_unless_it_keeps_the_format(c):
    for flags, durable in (((), True), (("--keep-format",), False)):
        with c.alone("--snapshot-on-stop", *flags) as restart:
            first = c.ask(LONE, "PUT", "/v1/kv/a?actor=ann", "é1".encode()).json()["revision"]
            last = c.ask(LONE, "PUT", "/v1/kv/a?actor=bob", b"2").json()["revision"]
            c.stop(LONE)
            restart()
            equal(c.ask(LONE, "GET", "/v1/settings").json()["upgraded"], durable, "upgraded")
            then = c.ask(LONE, "GET", f"/v1/kv/a?revision={first}")
            if not durable:
                then.expect_problem(410, "compacted")
                refused = start(c, "actor=a", {"key": "/a", "value": "3"}, i=LONE)
                refused.expect_problem(409, "upgrade_required")
                continue
            equal(then.expect(200).body.decode(), "é1", "the earlier value")
            for most, value in ((1, ""), (2, "é"), (9, "é1")):
                oldest = c.ask(LONE, "GET", f"/v1/history/a?truncate={most}").json()["changes"][-1]
                equal((oldest["value"], oldest["value_bytes"], oldest["actor"]), (value, 3, "ann"), most)
            c.ask(LONE, "POST", f"/v1/rollback?key=/a&to={first}&actor=ann", If_Match=f'"{last}"').expect(200)
            equal(c.ask(LONE, "GET", "/v1/kv/a").body.decode(), "é1", "after the rollback")


def test_a_restarted_member_says_when_it_knows_the_whole_fleet(c):
    def complete():
        return c.ask(LONE, "GET", "/v1/fleet").json().get("complete")

    with c.alone() as restart:
        eventually(lambda: c.ask(LONE, "GET", "/v1/settings").json()["upgraded"], "the format is raised")
        c.stop(LONE)
        restart()
        at_first = complete()
        # On a busy machine the member's wait may be over. A rollout gets 503 for as long as it lasts.
        if start(c, "actor=a&dry_run=1", {"key": "/a", "value": "1"}, i=LONE).status == 503:
            equal(at_first, False, "after the start")
        eventually(complete, "the member has waited for all processes")


def test_only_a_role_that_may_declare_binds_writes(c):
    for rights, status in (("read:/,declare", 422), ("read:/", 201)):
        with c.alone("--plain-clients", rights), c.shop(LONE):
            eventually(lambda: c.metric(LONE, "confman_catalogs") == 2, "a catalog besides confmand's own")
            c.ask(LONE, "PUT", "/v1/kv/shop/timeout", b"5oo").expect(status)


def test_keys_are_found_by_a_part(c):
    for key in ("a/Needle", "b", "c/needles/x", "d/needle"):
        c.ask(1, "PUT", "/v1/kv/hay/" + key, b"needle")
    target = "/v1/kv?prefix=/hay/&contains=nEEdle&limit=2&consistency=linearizable"
    page = c.ask(1, "GET", target).expect(200).json()
    equal(([e["key"] for e in page["entries"]], page["more"]), (["/hay/a/Needle", "/hay/c/needles/x"], True))
    rest = c.ask(1, "GET", f"{target}&start_after={page['next_start_after']}").json()
    equal(([e["key"] for e in rest["entries"]], rest["more"]), (["/hay/d/needle"], False), "the rest")

"""Cases about what the page is made of: its files, the tree, the past, lag, metrics, and who may write."""
import shutil

from harness import ROOT, Unavailable, attempt, equal, eventually, require
from .api import NODES


def put(c, key, value, query=""):
    return c.put_and_read(1, key, value, query).json()["revision"]


def values(c, prefix):
    entries = c.ask(1, "GET", f"/v1/kv?prefix={prefix}&consistency=linearizable").json()["entries"]
    return {e["key"][len(prefix):]: e.get("value") for e in entries}


def test_the_page_is_served_and_values_are_never_a_page(c):
    for target, name, kind in (("/", "index.html", "html"), ("/page.css", "page.css", "css"),
                               ("/page.js", "page.js", "javascript")):
        answer = c.ask(1, "GET", target).expect(200, Content_Type=f"text/{kind}; charset=utf-8")
        equal(answer.body, (ROOT / "tools/confmand/page" / name).read_bytes(), name)
        policy = answer.headers["Content-Security-Policy"]
        require("default-src 'none'" in policy and "frame-ancestors 'none'" in policy, policy)
        require("unsafe" not in policy and "*" not in policy, policy)
    c.ask(1, "POST", "/", b"x").expect_problem(405, "method_not_allowed")
    c.ask(1, "PUT", "/v1/kv/a.html", b"<script>alert(1)</script>", Content_Type="text/html").expect(201)
    got = c.ask(1, "GET", "/v1/kv/a.html?consistency=linearizable", Accept="text/html")
    policy = got.expect(200, Content_Type="application/octet-stream").headers["Content-Security-Policy"]
    require("sandbox" in policy, policy)


def test_a_page_of_another_origin_changes_nothing(c):
    for headers in ({"Origin": "http://example.org"}, {"Origin": "null"}, {"Origin": "http://127.0.0.1:1"},
                    {"Sec_Fetch_Site": "cross-site"}, {"Sec_Fetch_Site": "same-site", "Origin": "http://a"},
                    {"Origin": "http://rebound.example", "Host": "rebound.example"}):
        for method, target in (("PUT", "/v1/kv/origin"), ("POST", "/v1/snapshot"), ("POST", "/v1/leader")):
            c.ask(1, method, target, b"x", **headers).expect_problem(403, "cross_origin")
    c.ask(1, "GET", "/v1/kv/origin?consistency=linearizable").expect(404)
    c.ask(1, "PUT", "/v1/kv/origin", b"x", Origin=f"http://{c.http_address(1)}").expect(201)
    c.ask(1, "PUT", "/v1/kv/origin", b"x", Origin="https://proxy", Sec_Fetch_Site="same-origin").expect(200)
    c.ask(1, "PUT", "/v1/kv/origin", b"x", Origin="http://[::1]:1", Host="[::1]:1").expect(200)
    c.ask(1, "PUT", "/v1/kv/origin", b"x", Host="any.name").expect(200)  # no browser
    with c.alone("--http-names", "Conf.example") as start:
        c.ask(5, "PUT", "/v1/kv/a", b"x", Origin="http://conf.example:1", Host="conf.example:1").expect(201)
        c.stop(5)
        start("--read-only")
        equal(c.ask(5, "GET", "/v1/kv/a").expect(200).body, b"x", "a read with --read-only")
        equal(c.ask(5, "GET", "/v1/status").json()["read_only"], True, "read_only")
        for request in ("PUT /v1/kv/a", "DELETE /v1/kv/a", "POST /v1/sessions", "POST /v1/rollouts",
                        "POST /v1/rollouts/1/abort", "POST /v1/rollback", "DELETE /v1/members/5"):
            c.ask(5, *request.split()).expect_problem(403, "read_only")


def test_a_prefix_without_its_slash_is_refused(c):
    for route in ("/v1/kv?", "/v1/watch?", "/v1/tree?", "/v1/diff?from=1&"):
        answer = c.refused_watch(1, route + "prefix=billing/")
        answer.expect_problem(400, "key_not_a_path", "prefix=/billing/")
    c.ask(1, "GET", "/v1/tree?prefix=/billing").expect_bad_request()


def test_the_tree_has_one_level_in_pages(c):
    for key in ("", "a", "a/1", "a/2/x", "a/%FF%FF", "a0", "b/", "c+d"):
        revision = put(c, "/tree/" + key, b"12")
    wanted = [("/tree/", False), ("/tree/a", False), ("/tree/a/", True), ("/tree/a0", False),
              ("/tree/b/", True), ("/tree/c+d", False)]
    for limit in (1, 2, 100):
        seen, page = [], {"more": True, "next_start_after": ""}
        while page["more"]:
            target = f"/v1/tree?prefix=%2Ftree%2F&limit={limit}&start_after={page['next_start_after']}"
            page = c.ask(1, "GET", target).expect(200).json()
            seen += page["entries"]
        equal([(e["key"], e["directory"]) for e in seen], wanted, f"the level, {limit} at a time")
    equal((seen[-1]["revision"], seen[-1]["value_bytes"]), (revision, 2), "a key in the tree")


def test_the_past_of_a_key_is_told(c):
    one = put(c, "/past/a", b"1")
    two = put(c, "/past/a", b"2", "?actor=ann&comment=one+more")
    other = put(c, "/past/ab", b"\xff")
    gone = c.ask(1, "DELETE", "/v1/kv/past/a?actor=bob").expect(200).json()
    equal((gone["existed"], gone["previous_revision"]), (True, two), "an erase with a note")
    values(c, "/past/")
    changes = c.ask(1, "GET", "/v1/history%2Fpast%2Fa").expect(200).json()["changes"]
    equal([(e["revision"], e["kind"], e.get("value"), e["actor"], e["comment"]) for e in changes],
          [(gone["revision"], "erase", None, "bob", ""), (two, "put", "2", "ann", "one more"),
           (one, "put", "1", "", "")], "the history")
    require(all(e["time_us"] > 1e15 for e in changes), "times", changes)
    page = c.ask(1, "GET", "/v1/history/past/a?limit=2&keys_only=1").json()
    equal((page["more"], page["next_before"], "value" in page["changes"][1]), (True, two, False), "a page")
    equal(c.ask(1, "GET", f"/v1/history/past/a?before={two}").json()["changes"], changes[2:], "the next")
    equal(c.ask(1, "GET", f"/v1/kv/past/a?revision={one}").expect(200, ETag=f'"{one}"').body, b"1", "then")
    c.ask(1, "GET", f"/v1/kv/past/a?revision={one - 1}").expect_problem(404, "key_not_found")
    c.ask(1, "GET", "/v1/kv/past/a?revision=999999999").expect_problem(400, "revision_in_future")
    found = c.ask(1, "GET", diff := f"/v1/diff?from={one}&prefix=/past/").expect(200).json()["differences"]
    equal([(d["key"], d["actor"], d.get("before", {}).get("value"), d.get("after", {}).get("value_base64"))
           for d in found], [("/past/a", "bob", "1", None), ("/past/ab", "", None, "/w==")], "differences")
    equal(c.ask(1, "GET", f"/v1/diff?from={one}&key=/past/a").json()["differences"], found[:1], "of one key")
    page = c.ask(1, "GET", diff + "&limit=1").json()
    equal((page["more"], page["next_start_after"]), (True, "/past/a"), "a page of differences")
    equal(c.ask(1, "GET", diff + "&start_after=/past/a").json()["differences"], found[1:], "the next page")
    stale = c.ask(1, "PUT", "/v1/kv/past/ab?actor=ann", b"x", If_Match=f'"{one}"')
    equal(stale.expect_problem(412, "compare_failed")["current_revision"], other, "with a note")
    for query in ("comment=x", "actor=", "actor=a%0Ab"):
        c.ask(1, "PUT", "/v1/kv/past/a?" + query, b"x").expect_bad_request()


def test_a_roll_back_undoes_only_what_was_seen(c):
    put(c, "/back/a", b"1")
    good = put(c, "/back/b", b"1")
    put(c, "/back/a", b"2")
    seen = put(c, "/back/c", b"2")
    late = put(c, "/back/d", b"unseen")
    target = f"/v1/rollback?prefix=/back/&to={good}&actor=ann&comment=typo"
    c.ask(2, "POST", f"{target}&seen={seen}").expect_problem(412, "compare_failed")
    equal(values(c, "/back/"), {"a": "2", "b": "1", "c": "2", "d": "unseen"}, "after a refusal")
    done = c.ask(2, "POST", f"{target}&seen={late}").expect(200).json()
    equal((done["changed"], values(c, "/back/")), (3, {"a": "1", "b": "1"}), "after a roll back")
    last = c.ask(1, "GET", "/v1/history/back/c").json()["changes"][0]
    equal((last["revision"], last["actor"], last["comment"]), (done["revision"], "ann", "typo"), "its note")
    equal(c.ask(3, "POST", f"{target}&seen={done['revision']}").json()["changed"], 0, "a second one")
    one = f"/v1/rollback?key=/back/c&to={seen}&actor=bob"
    stale = c.ask(3, "POST", one, If_Match=f'"{seen}"').expect_problem(412, "compare_failed")
    equal(stale["current_revision"], 0, "of a key that is gone")
    equal(c.ask(3, "POST", one, If_None_Match="*").expect(200).json()["changed"], 1, "one key")
    equal(values(c, "/back/"), {"a": "1", "b": "1", "c": "2"}, "after one key went back")
    for query in ("key=/a&to=1&actor=a", "key=/a&to=1&seen=1", "key=/a&seen=1&actor=a", "to=1&seen=1&actor=a",
                  "prefix=/back&to=1&seen=1&actor=a", "prefix=&to=1&seen=1&actor=a"):
        c.ask(1, "POST", "/v1/rollback?" + query).expect_bad_request()


def test_every_member_tells_the_lag_of_the_followers(c):
    lead = c.leader()
    asked, away = [i for i in NODES if i != lead]
    c.kill(away)
    for n in range(5):
        c.ask(lead, "PUT", "/v1/kv/lag", str(n).encode())

    def told(i, target):
        said = c.ask(i, "GET", target).expect(200).json()
        there, gone = (said.get("followers", {}).get(str(n)) for n in (asked, away))
        return (gone and not gone["connected"] and gone["lag_entries"] >= 5 and gone["lag_ms"] > 0 and
                there["connected"] and there["lag_entries"] == 0 and said)
    for i, target in ((lead, "/v1/status"), (lead, "/v1/lag"), (asked, "/v1/lag")):
        said = eventually(lambda i=i, target=target: told(i, target), f"{target} of node {i}")
        equal((said["leader"], said["leader_http"]), (lead, f"127.0.0.1:{c.http[lead]}"), "the leader")
    for peers, words in (((), "--http-peers"), (("--http-peers", f"{lead}=127.0.0.1:{c.http[4]}"), "failed"),
                         (("--http-peers", f"{lead}={c.addresses[lead]}"), "has the leader's HTTP port")):
        c.bring_up(away, *peers, redirects=False)
        said = c.ask(away, "GET", "/v1/lag").expect(200).json()
        require("followers" not in said and words in said["detail"], "without a way to the leader:", said)
        c.stop(away)
    c.bring_up(away)


def test_metrics_follow_what_happens(c):
    names = ('confman_writes_total{outcome="ok"}', 'confmand_http_responses_total{status="4xx"}')
    before = [c.metric(1, name) for name in names]
    c.ask(1, "PUT", "/v1/kv/metrics", b"x").expect(201)
    c.ask(1, "GET", "/nothing").expect(404)
    eventually(lambda: [c.metric(1, name) - 1 for name in names] == before, "both counters go up by one")
    answer = c.ask(1, "GET", "/metrics").expect(200, Content_Type="text/plain; version=0.0.4; charset=utf-8")
    if not shutil.which("promtool"):
        raise Unavailable("promtool is missing: the format of /metrics is not checked")
    judged = attempt("promtool", "check", "metrics", text=answer.body.decode())
    equal((judged.returncode, judged.stdout + judged.stderr), (0, ""), "promtool")

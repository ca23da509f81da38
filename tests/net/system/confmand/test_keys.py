"""Checks the status, headers and body that docs/reference/http-api.md promises for keys and watches."""
import base64
import time

from harness import equal, eventually, in_parallel, require
from .api import MAX_VALUE_BYTES, MAX_WATCHES, NODES


def test_put_creates_then_replaces(c):
    first = c.ask(1, "PUT", "/v1/kv/put/a", b"one").expect(201)
    said = first.json()
    equal(first.headers["ETag"], f'"{said["revision"]}"', "ETag")
    equal((said["key"], said["version"], said["previous_revision"], said["existed"]),
          ("/put/a", first.version, 0, False), "a new key")
    equal(int(first.version.split(":")[1]), said["revision"], "the index of a write's version")
    second = c.ask(1, "PUT", "/v1/kv/put/a", b"two").expect(200).json()
    equal((second["previous_revision"], second["existed"]), (said["revision"], True), "a second put")
    require(second["revision"] > said["revision"], "revisions go up")


def test_get_gives_the_bytes_and_where_they_come_from(c):
    value = bytes(range(256)) * 3
    key = "/v1/kv/get/a%20b/%C3%A9"
    put = c.ask(1, "PUT", key, value, Content_Type="application/x-www-form-urlencoded").expect(201)
    at, tag = put.version, put.headers["ETag"]
    for i in NODES:
        got = c.ask(i, "GET", f"{key}?at_least={at}")
        got.expect(200, ETag=tag, Content_Type="application/octet-stream", Confman_Key_Version="1",
                   Confman_Create_Revision=tag.strip('"'), Confman_Written_At=at, Confman_Author="1")
        equal(got.body, value, f"the value from node {i}")
    equal(c.ask(2, "HEAD", key).expect(200, ETag=tag).body, b"", "the body of HEAD")
    equal(c.ask(2, "GET", key, If_None_Match=tag).expect(304).body, b"", "304")
    c.ask(2, "GET", key, If_None_Match='"1"').expect(200)
    c.ask(1, "PUT", "/v1/kv/get/empty", b"").expect(201)
    equal(c.ask(1, "GET", "/v1/kv/get/empty?consistency=linearizable").expect(200).body, b"", "empty")


def test_delete_says_whether_there_was_a_key(c):
    put = c.ask(2, "PUT", "/v1/kv/delete/a", b"x").expect(201).json()
    gone = c.ask(3, "DELETE", "/v1/kv/delete/a").expect(200)
    equal((gone.json()["existed"], gone.json()["previous_revision"], gone.json()["version"]),
          (True, put["revision"], gone.version), "the first DELETE")
    equal(c.ask(1, "DELETE", "/v1/kv/delete/a").expect(200).json()["existed"], False, "a second DELETE")
    for i in NODES:
        c.ask(i, "GET", f"/v1/kv/delete/a?at_least={gone.version}").expect_problem(404, "key_not_found")


def test_list_is_ordered_and_paged(c):
    names = ["/list/a", "/list/a/b", "/list/b", "/list/c"]
    for name in reversed(names):
        c.ask(1, "PUT", "/v1/kv" + name, name.encode()).expect(201)
    c.ask(1, "PUT", "/v1/kv/list/%FF", b"\xfe").expect(201)
    c.ask(1, "PUT", "/v1/kv/lisu", b"").expect(201)
    found = c.ask(2, "GET", "/v1/kv?prefix=/list/&consistency=linearizable").expect(200)
    page = found.json()
    equal((page["count"], page["more"], page["version"]), (5, False, found.version), "the whole list")
    equal([e["key"] for e in page["entries"][:4]], names, "keys in order")
    equal([e["value"] for e in page["entries"][:4]], names, "their values")
    odd = [base64.b64decode(page["entries"][4][name]) for name in ("key_base64", "value_base64")]
    equal(odd, [b"/list/\xff", b"\xfe"], "a key and a value that are not UTF-8")
    for entry in page["entries"]:
        equal((entry["key_version"], entry["create_revision"]), (1, entry["revision"]), "a fresh entry")
        equal(entry["version"].split(":")[1], str(entry["revision"]), "an entry's version")
    seen, page = [], {"more": True, "next_start_after": ""}
    while page["more"]:
        page = c.ask(1, "GET", f"/v1/kv?prefix=/list/&limit=2&start_after={page['next_start_after']}"
                               f"&keys_only=1&at_least={found.version}").expect(200).json()
        require(all("value" not in e for e in page["entries"]), "keys_only with values")
        seen += [e.get("key", "?") for e in page["entries"]]
    equal(seen, names + ["?"], "all pages")
    equal(c.ask(1, "GET", "/v1/kv?prefix=/none/").expect(200).json()["entries"], [], "an empty list")
    for bad in ("limit=0", "limit=10001", "limit=x", "keys_only=2", "prefx=/"):
        c.ask(1, "GET", "/v1/kv?" + bad).expect_bad_request()


def test_reads_are_as_fresh_as_asked(c):
    for n in range(12):
        writer, reader = NODES[n % 3], NODES[(n + 1) % 3]
        value = f"value {n}".encode()
        at = c.ask(writer, "PUT", "/v1/kv/fresh", value).version
        freshness = "linearizable" if n % 2 else f"local&at_least={at}"
        got = c.ask(reader, "GET", "/v1/kv/fresh?consistency=" + freshness)
        equal(got.expect(200).body, value, f"read {n}")
        require(tuple(map(int, got.version.split(":"))) >= tuple(map(int, at.split(":"))), "an older version")
        listed = c.ask(NODES[(n + 2) % 3], "GET", f"/v1/kv?prefix=/fresh&at_least={at}").expect(200).json()
        equal(listed["entries"][0]["value"], value.decode(), f"list {n}")
    c.ask(1, "GET", "/v1/kv/fresh?consistency=local").expect(200)
    c.ask(1, "GET", "/v1/kv/fresh?at_least=0:0").expect(200)


def test_bad_freshness_is_refused(c):
    c.ask(1, "GET", "/v1/kv/fresh?consistency=eventual").expect_bad_request()
    for token in ("", "1", "1:", ":1", "a:b", "1:2x", "-1:2", "1:-2", "1:2:3", "1:99999999999999999999999"):
        c.ask(1, "GET", f"/v1/kv/fresh?at_least={token}").expect_bad_request()
    began = time.monotonic()
    c.ask(1, "GET", "/v1/kv/fresh?at_least=1:999999999").expect_problem(504, "timed_out")
    require(time.monotonic() - began > 1, "a version that never comes is waited for")


def test_writes_with_if_match_and_if_none_match(c):
    key = "/v1/kv/compare/a"
    missing = c.ask(2, "PUT", key, b"x", If_Match='"7"').expect(412, ETag=None)
    equal(missing.expect_problem(412, "compare_failed")["current_revision"], 0, "of a missing key")
    tag = c.ask(2, "PUT", key, b"1", If_None_Match="*").expect(201).headers["ETag"]
    stale = {"If_Match": '"1"'}
    for method, headers in (("PUT", {"If_None_Match": "*"}), ("PUT", stale), ("DELETE", stale)):
        refused = c.ask(3, method, key, b"no", **headers).expect(412, ETag=tag)
        equal(refused.expect_problem(412, "compare_failed")["current_revision"], int(tag.strip('"')))
    tag = c.ask(1, "PUT", key, b"2", If_Match=tag).expect(200).headers["ETag"]
    equal(c.ask(1, "GET", key + "?consistency=linearizable").expect(200, ETag=tag).body, b"2", "the value")
    c.ask(3, "DELETE", key, If_Match=tag).expect(200)
    c.ask(3, "GET", key + "?consistency=linearizable").expect_problem(404, "key_not_found")


def test_if_match_star_means_that_the_key_exists(c):
    key = "/v1/kv/star/a"
    for method in ("PUT", "DELETE"):
        refused = c.ask(2, method, key, b"x", If_Match="*").expect(412, ETag=None)
        equal(refused.expect_problem(412, "compare_failed")["current_revision"], 0, "of a missing key")
    c.ask(1, "GET", key + "?consistency=linearizable").expect_problem(404, "key_not_found")
    created = str(c.ask(1, "PUT", key, b"1").expect(201).json()["revision"])
    for i in NODES:
        c.ask(i, "PUT", key, f"from {i}".encode(), If_Match="*").expect(200)
    # Each write of the others changes the revision in between: at most 12, which is within what is tried.
    def write(thread):
        for n in range(4):
            c.ask(NODES[thread % 3], "PUT", key, f"{thread}.{n}".encode(), If_Match="*").expect(200)
    in_parallel([lambda t=t: write(t) for t in range(4)])
    got = c.ask(2, "GET", key + "?consistency=linearizable")
    got.expect(200, Confman_Key_Version=str(1 + 3 + 16), Confman_Create_Revision=created)
    c.ask(3, "DELETE", key, If_Match="*").expect(200)
    c.ask(3, "PUT", key, b"x", If_Match="*").expect_problem(412, "compare_failed")


def test_conditions_that_are_not_understood_are_refused(c):
    key = "/v1/kv/conditions"
    for headers in ({"If_Match": "1"}, {"If_Match": '"1" "2"'}, {"If_Match": '*, "1"'}, {"If_Match": '"1'},
                    {"If_Match": 'w/"1"'}, {"If_None_Match": "1"}, {"If_None_Match": "W/"}):
        c.ask(1, "PUT", key, b"x", **headers).expect_bad_request("If-")
    c.ask(1, "GET", key + "?consistency=linearizable").expect_problem(404, "key_not_found")


def test_followers_forward_or_redirect(c):
    lead = c.leader()
    for i in NODES:
        at = c.ask(i, "PUT", f"/v1/kv/forward/{i}", b"x").expect(201).version
        c.ask(lead, "GET", f"/v1/kv/forward/{i}?at_least={at}").expect(200, Confman_Author=str(i))
        target = f"/v1/kv/forward/to%20{i}?redirect=1"
        answer = c.ask(i, "PUT", target, b"x")
        if i != lead:
            answer.expect(307, Location=f"http://127.0.0.1:{c.http[lead]}{target}")
            c.ask(lead, "GET", target.partition("?")[0]).expect_problem(404, "key_not_found")
            answer = c.ask(lead, "PUT", target, b"x")
        answer.expect(201)
        c.ask(i, "DELETE", target).expect(200 if i == lead else 307)
        c.ask(i, "PUT", f"/v1/kv/forward/{i}?redirect=0", b"x").expect(200)
        c.ask(i, "PUT", f"/v1/kv/forward/{i}?redirect=yes", b"x").expect_bad_request()


def test_watch_follows_a_prefix(c):
    lead, follower = c.leader(), c.followers()[0]
    c.ask(lead, "PUT", "/v1/kv/watch/before", b"x").expect(201)
    at = c.ask(lead, "PUT", "/v1/kv/watch/before", b"y").expect(200).version
    c.ask(follower, "GET", f"/v1/kv/watch/before?at_least={at}").expect(200)
    with c.watch(follower, "/v1/watch?prefix=/watch/") as events:
        one = c.ask(lead, "PUT", "/v1/kv/watch/a", b"250").expect(201)
        c.ask(lead, "PUT", "/v1/kv/elsewhere", b"x").expect(201)
        two = c.ask(follower, "PUT", "/v1/kv/watch/a", b"\xff").expect(200)
        three = c.ask(lead, "DELETE", "/v1/kv/watch/a").expect(200)
        seen = [events.next() for _ in range(3)]
    revisions = [answer.json()["revision"] for answer in (one, two, three)]
    equal([s[:2] for s in seen], list(zip(map(str, revisions), ("put", "put", "erase"))), "id and event")
    data = [s[2] for s in seen]
    equal([d["revision"] for d in data], revisions, "revisions")
    equal([d["version"] for d in data], [one.version, two.version, three.version], "versions")
    equal({d["key"] for d in data}, {"/watch/a"}, "keys")
    equal((data[0]["value"], data[1]["value_base64"], data[2]["previous_revision"]),
          ("250", "/w==", revisions[1]), "values")
    c.wait_without_watches()
    target, first = "/v1/watch?prefix=/watch/", str(revisions[0])
    for i in NODES:
        c.ask(i, "GET", f"/v1/kv?at_least={three.version}&limit=1").expect(200)
        for events in (c.watch(i, f"{target}&after={first}"), c.watch(i, target, Last_Event_ID=first),
                       c.watch(i, target + "&after=0", Last_Event_ID=first)):
            with events:
                equal([events.next() for _ in range(2)], seen[1:], f"the changes after {first} from node {i}")


def test_bad_watches_are_refused(c):
    for header in ("12abc", "-1", "+1", "1 2", "0x10", "99999999999999999999999"):
        c.refused_watch(1, "/v1/watch?prefix=/", Last_Event_ID=header).expect_bad_request()
    for query in ("after=1x", "after=-1", "after=", "from=1"):
        c.refused_watch(1, "/v1/watch?" + query).expect_bad_request()
    c.wait_without_watches()
    _, event, data = c.first_event(1, "/v1/watch?after=999999999")
    equal((event, data["code"]), ("error", "revision_in_future"), "a watch after what isn't there yet")


def test_watches_are_bounded(c):
    c.wait_without_watches()
    held = [c.watch(1, "/v1/watch?prefix=/") for _ in range(MAX_WATCHES)]
    c.refused_watch(1, "/v1/watch?prefix=/").expect_problem(503, "too_many_watches")
    for events in held:
        events.connection.close()
    c.wait_without_watches()


def test_status_tells_about_the_node(c):
    lead = c.leader()
    at = c.ask(1, "PUT", "/v1/kv/status", b"x").version
    hashes = set()
    for i in NODES:
        c.ask(i, "GET", f"/v1/kv/status?at_least={at}").expect(200)
        eventually(lambda i=i: c.ask(i, "GET", "/v1/status").json()["applied"] >= int(at.split(":")[1]),
                   f"the status of node {i} has the write")
        answer = c.ask(i, "GET", "/v1/status").expect(200)
        said = answer.json()
        equal((said["id"], said["leader"], said["running"], said["version"]), (i, lead, True, answer.version),
              f"the status of node {i}")
        equal(said["role"], "leader" if i == lead else "follower", "role")
        require(said["applied"] <= said["commit"] <= said["last"] and said["term"] >= 1, "indexes", said)
        wanted = {"leader": lead, "change_under_way": False, "joint": False, "members": said["members"]}
        equal(c.ask(i, "GET", "/v1/members").expect(200).json(), wanted, f"the members as node {i} sees them")
        equal(said["change_under_way"], False, "change_under_way")
        require(said["first"] <= said["last"] and said["snapshot"] <= said["applied"], "indexes", said)
        require(said["keys"] > 0 and said["bytes"] > 0, "an empty map", said)
        where = {str(n): {"address": c.addresses[n], "http": f"127.0.0.1:{c.http[n]}",
                          "kind": "voter", "priority": 1} for n in NODES}
        equal(said["members"], where, "members")
        hashes.add((said["applied"], said["state_hash"]))
    equal(len(hashes), 1, f"states at rest {hashes}")
    c.ask(1, "GET", "/v1/status?verbose=1").expect_bad_request()


def test_health_and_readiness(c):
    for i in NODES:
        equal(c.ask(i, "GET", "/healthz").expect(200).json(), {"alive": True}, "healthz")
        equal(c.ask(i, "GET", "/readyz").expect(200).json(), {"ready": True, "leader": c.leader()}, "readyz")


def test_bad_keys_are_refused(c):
    longest = "/v1/kv/" + "k" * 511
    c.ask(2, "PUT", longest, b"x").expect(201)
    for method in ("PUT", "GET", "DELETE"):
        c.ask(2, method, longest + "k").expect_problem(400, "key_too_long")
        c.ask(2, method, "/v1/kv/a%00b").expect_problem(400, "key_has_nul")
        for target in ("/v1/kv/a%zz", "/v1/kv/a%4", "/v1/kv/%"):
            c.ask(2, method, target).expect_bad_request()
    c.ask(2, "GET", longest + "?consistency=linearizable").expect(200)
    long_line = b"GET /v1/kv/" + b"k" * 9000 + b" HTTP/1.1\r\nHost: x\r\n\r\n"
    c.send(2, long_line).expect_problem(414, "url_too_long")


def test_values_over_the_limit_are_refused(c):
    most, current = b"v" * MAX_VALUE_BYTES, "/v1/kv/large?consistency=linearizable"
    c.ask(3, "PUT", "/v1/kv/large", most).expect(201)
    equal(c.ask(3, "GET", current).expect(200).body, most, "the largest value")
    c.ask(3, "PUT", "/v1/kv/large", most + b"v").expect_problem(413, "value_too_large")
    c.ask(3, "PUT", "/v1/kv/large", iter([most, b"v"])).expect_problem(413, "value_too_large")  # chunked
    equal(c.ask(3, "GET", current).expect(200).body, most, "the value after refused writes")


def test_unknown_paths_and_methods_are_refused(c):
    for target in ("/page", "/v1", "/v1/kv2", "/v1/kvx/a", "/v2/kv/a", "/healthz/", "/v1/status/x"):
        c.ask(1, "GET", target).expect_problem(404, "not_found")
    for method, target in map(str.split, ("POST /v1/kv/a", "PATCH /v1/kv/a", "PUT /v1/kv", "PUT /v1/watch",
                                          "DELETE /v1/status", "POST /healthz", "PUT /readyz")):
        answer = c.ask(1, method, target, b"x" if method != "DELETE" else None)
        answer.expect_problem(405, "method_not_allowed")
        allowed = answer.headers["Allow"].split(", ")
        require("GET" in allowed and method not in allowed, "Allow:", allowed)
    c.ask(1, "OPTIONS", "/v1/kv/a").expect(204, Allow="GET, HEAD, PUT, DELETE, OPTIONS")
    c.ask(1, "PUT", "/v1/kv/a?consistency=local", b"x").expect_bad_request()
    c.send(1, b"NONSENSE\r\n\r\n").expect_bad_request()


def test_a_node_without_http_peers_forwards_instead_of_redirecting(c):
    """Also: what SIGTERM does to a watch and a process."""
    while True:
        node = c.followers()[0]
        at = c.put_and_read(node, "/orderly", b"x").version  # the watch begins behind it
        with c.watch(node, "/v1/watch?prefix=/orderly") as events:
            equal(c.stop(node), 0, "the exit status after SIGTERM")
            _, event, data = events.next()
        equal((event, data["code"]), ("error", "stopped"), "the end of a watch")
        c.bring_up(node, redirects=False)
        c.ask(node, "GET", f"/v1/kv/orderly?at_least={at}").expect(200)
        redirected = c.ask(node, "PUT", "/v1/kv/orderly?redirect=1", b"y")
        if c.leader() != node:
            break
    redirected.expect(200, Location=None)
    problem = c.ask(node, "POST", "/v1/leader").expect(421, Location=None).expect_problem(421, "not_leader")
    equal(problem["leader"], c.leader(), "the leader in the problem")
    c.restart(node).wait_ready(node)


def test_without_a_leader(c):
    lead = c.leader()
    survivor, other = [i for i in NODES if i != lead]
    at = c.put_and_read(survivor, "/alone", b"x").version  # here too, not only at the leader
    c.kill(lead, other)
    eventually(lambda: c.ask(survivor, "GET", "/v1/status").json()["leader"] == 0, "the leader is forgotten")
    key, fresh = "/v1/kv/alone", "?consistency=linearizable"
    in_parallel([
        lambda q=q: c.ask(survivor, *q[:3], **q[3]).expect_problem(503, "no_leader")
        for q in (("PUT", key, b"y", {}), ("PUT", key + "?redirect=1", b"y", {}), ("DELETE", key, None, {}),
                  ("PUT", key, b"y", {"If_Match": "*"}), ("PUT", key, b"y", {"If_None_Match": "*"}),
                  ("GET", key + fresh, None, {}), ("GET", "/v1/kv" + fresh, None, {}))])
    c.ask(survivor, "GET", "/readyz").expect_problem(503, "not_ready")
    c.ask(survivor, "GET", "/healthz").expect(200)
    equal(c.ask(survivor, "GET", f"/v1/kv/alone?at_least={at}").expect(200).body, b"x", "a local read")
    equal(c.first_event(survivor, "/v1/watch?prefix=/alone&after=0")[1], "put", "a watch without a leader")
    c.start(lead, other).wait_ready()
    for i in NODES:
        equal(c.ask(i, "GET", key + fresh).expect(200).body, b"x", "the value after the writes that got 503")
    c.ask(survivor, "PUT", "/v1/kv/alone", b"z").expect(200)

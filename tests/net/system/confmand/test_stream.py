"""Cases about server-sent events: what a client loses when it reconnects (nothing), and slow clients."""

import re

from harness import equal, eventually, require
from .api import NODES


def test_a_change_between_two_connections_is_not_lost(c):
    """Though the first had no event yet."""
    with c.watch(1, "/v1/watch?prefix=/between/") as events:
        last_id = events.last_id
    put = c.ask(2, "PUT", "/v1/kv/between/a?actor=ann", b"xy").expect(201).json()
    event_id, _, data = c.first_event(3, "/v1/watch?prefix=/between/&keys_only=1", Last_Event_ID=last_id)
    equal((event_id, data["key"], data["actor"]), (str(put["revision"]), "/between/a", "ann"), "the change")
    equal((data["value_bytes"], "value" in data), (2, False), "its value")


def test_a_transaction_that_is_cut_off_comes_again(c):
    good = c.ask(1, "PUT", "/v1/kv/cut", b"x").json()["revision"]
    keys = [f"/cut/{n}" for n in range(3)]
    seen = [c.ask(1, "PUT", "/v1/kv" + key, b"x").json()["revision"] for key in keys][-1]
    done = c.ask(1, "POST", f"/v1/rollback?prefix=/cut/&to={good}&seen={seen}&actor=a").expect(200).json()
    later = c.ask(1, "PUT", "/v1/kv/cut/later", b"x").json()["revision"]
    for received in (1, 2, 3):
        with c.watch(1, "/v1/watch?prefix=/cut/", Last_Event_ID=str(seen)) as events:
            first = [events.next()[2] for _ in range(received)]
        equal({data["revision"] for data in first}, {done["revision"]}, "the revision of a transaction")
        with c.watch(2, "/v1/watch?prefix=/cut/", Last_Event_ID=events.last_id) as events:
            second = []
            while (data := events.next()[2])["revision"] != later:
                second.append(data["key"])
        equal(sorted(second), [] if received == 3 else keys, f"after {received} of its changes")
        c.wait_without_watches()


def test_a_hopeless_reconnect_gets_204(c):
    with c.alone("--snapshot-on-stop") as start:
        old, new = [c.ask(5, "PUT", "/v1/kv/a", b"x").json()["revision"] for _ in range(2)]
        c.stop(5)
        start()
        with c.watch(5, f"/v1/watch?after={old}") as events:
            equal(events.next()[2]["code"], "compacted", "the first request is told why")
        for last_id in (events.last_id, "999999999"):
            equal(c.refused_watch(5, "/v1/watch", Last_Event_ID=last_id).expect(204).body, b"", "the body")
        c.ask(5, "PUT", "/v1/kv/a", b"y").expect(200)
        equal(c.first_event(5, "/v1/watch", Last_Event_ID=str(new))[2]["value"], "y", "a possible reconnect")


def timeline_of(c, i):
    timeline = c.ask(i, "GET", "/v1/kv?limit=1").expect(200).headers["X-Confman-Timeline"]
    require(re.fullmatch("[0-9a-f]{16}", timeline or ""), "a list has X-Confman-Timeline", timeline)
    return timeline


def test_a_watch_resumes_on_any_member_of_its_timeline(c):
    timeline = timeline_of(c, 1)
    seen = c.ask(1, "PUT", "/v1/kv/timeline/a", b"x").expect(201, X_Confman_Timeline=timeline).json()
    c.ask(1, "PUT", "/v1/kv/timeline/b", b"y").expect(201)
    for i in NODES:
        target = f"/v1/watch?prefix=/timeline/&timeline={timeline}"
        with c.watch(i, target, Last_Event_ID=str(seen["revision"])) as events:
            equal(events.response.headers["X-Confman-Timeline"], timeline, "the timeline of a stream")
            equal(events.next()[2]["key"], "/timeline/b", "the change")
    for bad in ("", "12", "g" * 16, "-" + "1" * 15, timeline + "0"):
        c.ask(1, "GET", "/v1/watch?timeline=" + bad).expect_bad_request()
    c.wait_without_watches()


def test_a_watch_does_not_resume_after_a_wipe(c):
    with c.alone():
        seen = c.ask(5, "PUT", "/v1/kv/old", b"x").json()["revision"]
        old = timeline_of(c, 5)
    with c.alone():  # The new cluster has the same name and address, and reuses the revision.
        while c.ask(5, "PUT", "/v1/kv/new", b"y").json()["revision"] <= seen:
            pass
        for after in (seen, 999999999):
            _, kind, data = c.first_event(5, f"/v1/watch?after={after}&timeline={old}")
            equal((kind, data.get("code")), ("error", "compacted"), "a watch of the old timeline")
            require("another timeline" in data["detail"], data)
        c.refused_watch(5, f"/v1/watch?timeline={old}", Last_Event_ID=str(seen)).expect(204)
        for checked in ("", "&timeline=" + timeline_of(c, 5)):
            equal(c.first_event(5, f"/v1/watch?after={seen}{checked}")[2]["key"], "/new", "the next change")


def test_a_member_that_knows_no_timeline_tells_a_watch_to_wait(c, cleanup):
    c.start(5, redirects=False, members=(4, 5), cluster="unborn", directory="unborn", backup_dir=c.backups())
    cleanup.callback(c.kill, 5)
    eventually(lambda: c.ask(5, "GET", "/healthz"), "node 5 answers").expect(200, X_Confman_Timeline=None)
    _, _, data = c.first_event(5, f"/v1/watch?timeline={timeline_of(c, 1)}", Last_Event_ID="0")
    equal(data["code"], "revision_in_future", "the end of the stream")
    c.ask(5, "POST", "/v1/backup?name=early").expect_problem(503, "not_ready", "nothing to back up yet")


def flood(c, count):
    return [c.ask(5, "PUT", "/v1/kv/flood", b"x" * 1_000_000).json()["revision"] for _ in range(count)]


def test_a_stream_that_reads_nothing_is_cut_off(c):
    with c.alone("--pause-timeout-ms", "1500"), c.watch(5, "/v1/watch") as events:
        flood(c, 10)
        eventually(lambda: c.metric(5, "confmand_http_watches") == 0, "the stream is cut off")
        require(events.connection.sock, "the client has closed it")


def test_a_slow_stream_is_told_where_to_go_on(c):
    with c.alone(), c.watch(5, "/v1/watch") as events:
        revisions = flood(c, 80)  # more than a watch's buffer takes
        got = []
        while (event := events.next())[1] == "put":
            got.append(event[2]["revision"])
        equal((event[2]["code"], got), ("watch_lagged", revisions[: len(got)]), "what a slow client gets")
        equal(event[2]["through"], revisions[len(got)] - 1, "where it goes on")

"""What a user does with the page. Each case has keys of its own, and leaves three members running."""
import concurrent.futures
import http.client
import os
import pathlib
import re
import signal
from urllib.parse import quote, urlencode

import pytest
from harness import equal, require
from confmand.api import GUESTS, NODES

Keys = pytest.importorskip("selenium.webdriver.common.keys").Keys

DOWN, UP, LEFT, RIGHT = Keys.ARROW_DOWN, Keys.ARROW_UP, Keys.ARROW_LEFT, Keys.ARROW_RIGHT
OPEN_LEVEL = "#tree > [aria-expanded=true] > ul > li > .row"
REMOVED, ADDED = "#diff del", "#diff ins"


def write(c, method, key, value=None, **note):
    """Through node 1, which has applied it afterwards. Returns the revision."""
    answer = c.ask(1, method, f"/v1/kv/{quote(key[1:], safe='')}?{urlencode(note)}", value)
    require(answer.status in (200, 201), answer.request, answer.status, answer.body)
    return answer.json()["revision"]


def put(c, key, value, **note):
    return write(c, "PUT", key, value.encode() if isinstance(value, str) else value, **note)


def put_many(c, keys):
    port = c.http[c.leader()]

    def put_some(some):
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=20)
        for key in some:
            connection.request("PUT", "/v1/kv" + key, b"v")
            answer = connection.getresponse()
            equal((answer.status, bool(answer.read())), (201, True), "a put of " + key)
        connection.close()
    with concurrent.futures.ThreadPoolExecutor(24) as pool:
        list(pool.map(put_some, [keys[i::24] for i in range(24)]))


def stored(c, key):
    return c.ask(1, "GET", f"/v1/kv{key}?consistency=linearizable")


def looks_right(b, name):
    script = pathlib.Path(__file__).with_name("looks.js").read_text(encoding="utf-8")
    for scheme, width in (("dark", 1400), ("dark", 340), ("light", 900), ("light", 1400)):
        b.prefer(scheme)
        b.resize(width, 900 if width > 1000 else 1700)
        b.screenshot(f"{name}-{scheme}-{width}")
        equal(b.look(script), [], f"{scheme}, {width} pixels")


@pytest.mark.logs("status of 400")
def test_the_tree_follows_the_keyboard_and_the_map(c, b):
    b.open(c.http[1])
    if c.ask(1, "GET", "/v1/status").json()["keys"] == 0:
        b.sees("#tree-note", "no keys yet")
    for key in ("/app/db/host", "/app/db/port", "/app/mode", "/app/name", "/web/root"):
        put(c, key, "of " + key)
    b.sees("#tree .row", "web/")
    b.tab_to("[role=treeitem]")
    b.stands_on("app/")
    b.press(RIGHT)
    b.lists(OPEN_LEVEL, ["db/", "mode", "name"])
    for key, name in ((RIGHT, "db/"), (DOWN, "mode"), (Keys.END, "web/"), (UP, "name"), (LEFT, "app/"),
                      ("n", "name"), (Keys.HOME, "app/"), ("mo", "mode")):
        b.press(key)
        b.stands_on(name)
    b.press(Keys.ENTER)
    b.lists("#value", ["of /app/mode"])
    require(b.driver.current_url.endswith("/#/app/mode"), "the URL is", b.driver.current_url)
    b.lists("[aria-selected=true]", ["mode"])
    b.lists("#tree [tabindex='0']", ["mode"])

    put(c, "/app/log", "new")
    put(c, "/app/mode", "changed")
    b.lists(OPEN_LEVEL, ["db/", "log", "mode", "name"])
    b.lists("#value", ["changed"])
    b.stands_on("mode")
    write(c, "DELETE", "/app/mode")
    b.sees("#key-facts", "Erased at revision")
    b.stands_on("name")
    b.press(LEFT, LEFT)
    b.lists(OPEN_LEVEL, [])

    b.open(c.http[1], "#/app/db/port")
    b.lists("#value", ["of /app/db/port"])
    b.lists("[aria-selected=true]", ["port"])
    b.open(c.http[1], "#no%00key")
    b.sees("#key-problem", "NUL")


@pytest.mark.logs("status of 412")
def test_history_difference_and_roll_back(c, b):
    key = "/billing/limits.toml"
    text = ('[timeouts]\nconnect_ms = 100\nrequest_ms = 250\n\n[retries]\nattempts = 3\njitter = true\n'
            'backoff = "exponential"\nbudget = 0.1\n\n[pool]\nidle_s = 60\nsize = 16\n')
    for other in ("/billing/currency", "/billing/eu/vat", "/flags/new-checkout"):
        put(c, other, "on")
    b.open(c.http[1], "#" + key)
    b.sees("#key-facts", "no such key")
    first = put(c, key, text, actor="deploy", comment="first values")
    second = put(c, key, text.replace("250", "50"), actor="alice", comment="less waiting")
    third = put(c, key, text.replace("250", "50") + "queue = 64\n", actor="bob", comment="queue at peaks")
    b.lists("#history td:last-child", ["bob queue at peaks", "alice less waiting", "deploy first values"])
    times = b.look("return [...document.querySelectorAll('#history time')].map(t => +new Date(t.dateTime))")
    require(len(times) == 3 and abs(times[0] - b.look("return Date.now()")) < 300e3, "times:", times)
    b.lists(ADDED, ["queue = 64"])
    b.lists(REMOVED, [])

    b.tab_to("[name=from]")
    b.stands_on(f"From revision {second}")
    b.press(DOWN)
    b.lists(ADDED, ["request_ms = 50", "queue = 64"])
    b.lists(REMOVED, ["request_ms = 250"])
    b.sees("#diff p", "4 equal lines")
    looks_right(b, "key")
    b.tab_to("#roll-back")
    b.press(Keys.ENTER)
    b.stands_on("Cancel")
    b.lists("#confirm-diff ins", ["request_ms = 250"])
    b.press(Keys.ESCAPE)
    b.stands_on(f"Roll back to revision {first}…")
    stored(c, key).expect(200, ETag=f'"{third}"')

    b.press(Keys.ENTER)
    b.lists("#confirm-diff ins", ["request_ms = 250"])
    b.press(Keys.TAB, Keys.ENTER)
    b.sees("#confirm-problem", "Enter your name")
    put(c, key, "written meanwhile", actor="dave")
    b.lists("#value", ["written meanwhile"])  # behind the dialog, which still shows the older value
    b.press("Zoë", Keys.ENTER)
    b.sees("#confirm-problem", "has changed since you opened it")
    equal(stored(c, key).body, b"written meanwhile", "the write that the user hadn't seen")
    looks_right(b, "confirm")

    b.press(Keys.ESCAPE)
    b.stands_on(f"Roll back to revision {first}…")
    b.press(Keys.ENTER)
    b.sees("#confirm-diff del", "written meanwhile")
    b.tab_to("#comment", backwards=True)
    b.press("50 & less is #1 cause", Keys.ENTER)
    b.sees("#key-done", f"Rolled back to revision {first}")
    equal(stored(c, key).body.decode(), text, "the value after the roll back")
    b.sees("#history td", "Zoë 50 & less is #1 cause")

    write(c, "DELETE", key)
    b.sees("#diff p", "→ no key")
    b.tab_to("#roll-back")
    b.press(Keys.ENTER)
    b.sees("#confirm-diff p", "no key →")
    b.press(Keys.TAB, Keys.ENTER)
    b.lists("#value", [text])


def test_a_long_history_comes_in_parts(c, b):
    for n in range(52):
        put(c, "/counter", str(n))
    b.open(c.http[1], "#/counter")
    b.sees("#history-note", "newest 50 changes")
    b.tab_to("#earlier")
    b.press(Keys.ENTER)
    b.until(lambda: len(b.texts("#history tr")), lambda rows: rows == 52, "there should be 52 rows")
    require(b.focus_is("#key *"), "the focus has left with the button")


def test_differences_are_shortest_and_right(c, b):
    """Against the textbook's table of common subsequences, for all pairs of short lists."""
    b.open(c.http[1])
    equal(b.driver.execute_async_script("""
      import('./diff.js').then(({editScript}) => {
        const lists = Array.from({length: 127}, (_, n) => [...(n + 1).toString(2).slice(1)]), wrong = [];
        for (const a of lists) for (const b of lists) {
          let common = Array(b.length + 1).fill(0);
          for (const x of a)
            common = b.reduce(
              (row, y, j) => [...row, x === y ? common[j] + 1 : Math.max(row[j], common[j + 1])], [0]);
          const script = editScript(a, b), [inA, inB] = ['+', '-'].map(sign => script.replaceAll(sign, ''));
          const [keptA, keptB] = [a.filter((_, i) => inA[i] === ' '), b.filter((_, i) => inB[i] === ' ')];
          if (inA.length !== a.length || inB.length !== b.length || `${keptA}` !== `${keptB}` ||
              keptA.length !== common.at(-1)) wrong.push([a, b, script]);
        }
        arguments[0](wrong);
      })"""), [], "wrong scripts")


def test_text_stays_text(c, b):
    markup = "<img src=x onerror=alert(1)><b>&amp;\"'"
    b.open(c.http[1])
    put(c, "/text/" + markup, "<script>alert(1)</script>", actor=markup, comment=markup)
    put(c, "/text/" + markup, markup)
    b.go_to("text/<")
    b.stands_on(markup)
    b.press(Keys.ENTER)
    b.lists("#key-title", ["/text/" + markup])
    b.lists("#value", [markup])
    b.lists(REMOVED, ["<script>alert(1)</script>"])
    b.sees("#history td", f"{markup} {markup}")
    b.sees("#changes a", "/text/" + markup)
    b.tab_to("#roll-back")
    b.press(Keys.ENTER)
    b.sees("#confirm-text", markup)
    b.lists("#confirm-diff del", [markup])
    equal(b.look("return document.querySelectorAll('body img, body b, body script').length"), 0, "elements")
    b.press(Keys.ESCAPE)

    # In the order of their bytes: the key's name, its value, and how the page shows each.
    odd = [(b"", b"slash", "(empty name)", "slash"),
           (b" a+b%20?c#d&e", b"", "\\x20a+b%20?c#d&e", "(empty)"),
           (b"..", b"a\r\n\x1b[2J\tb", "..", "a\\r\n\\x1B[2J\tb"),
           (b"l" * 500, b"x" * (2 << 20), "l" * 500, "x" * (64 << 10)),
           ("é\n\u202egpj".encode(), "日本\u200b".encode(), "é\\n\\u{202E}gpj", "日本\\u{200B}"),
           (b"\xff\xc3", b"\x00\xffA", "\\xFF\\xC3", "000000  " + "00 FF 41".ljust(47) + "  ..A")]
    for name, value, _, _ in odd:
        put(c, b"/odd/" + name, b"before")
        put(c, b"/odd/" + name, value)
    b.open(c.http[1])
    b.go_to("/odd/")
    for _, value, name, shown in odd:
        b.stands_on(name)
        b.press(Keys.ENTER)
        b.lists("#value", [shown])
        b.sees("#diff p", "Too large to compare" if len(value) > 1 << 20 else "1 line removed")
        if len(value) > 1 << 20:
            b.sees("#value-note", "The first 64 KiB of 2 MiB")
            looks_right(b, "odd")
        b.press(DOWN)
    b.driver.refresh()
    b.lists("#key-title", ["/odd/\\xFF\\xC3"])
    b.sees("#value-note", "Binary")
    put(c, "/..", "dots")
    b.go_to("/..")
    b.lists("#value", ["dots"])
    write(c, "DELETE", "/..")


def test_changes_can_be_paused_and_followed(c, b):
    b.open(c.http[1])
    put(c, "/feed/a", "1", actor="alice")
    put(c, "/feed/b", "2")
    b.lists("#changes a", ["/feed/b", "/feed/a"])
    b.sees("#changes p", "put, 1 byte · alice")
    b.tab_to("#pause", backwards=True)
    b.press(" ")
    write(c, "DELETE", "/feed/b")
    b.sees("#feed-state", "Paused. 1 change since")
    b.lists("#changes a", ["/feed/b", "/feed/a"])
    b.press(" ")
    b.sees("#changes li:first-child", "erased")
    b.press(Keys.TAB, DOWN, DOWN)
    put(c, "/feed/c", "3")
    b.sees("#feed-state", "Updates are paused while you use the list. 1 change since")
    b.stands_on("/feed/a")
    b.press(Keys.ENTER)
    b.lists("#value", ["1"])
    require(b.focus_is("#key-title"), "the focus should have gone to the key")
    b.lists("#changes a", ["/feed/c", "/feed/b", "/feed/b", "/feed/a"])


def test_a_large_directory_and_a_flood_stay_bounded(c, b):
    names = [f"k{n:06}" for n in range(int(os.environ.get("PAGE_KEYS", "350")))]
    before = put(c, "/many/last", "z")
    put_many(c, ["/many/" + name for name in names])
    full = put(c, "/many/last", "z")
    b.open(c.http[1])
    b.go_to("/many/")
    b.lists(OPEN_LEVEL, names[:100] + ["Later entries"])
    b.stands_on(names[0])
    b.press(*[Keys.PAGE_DOWN] * 10, Keys.ENTER)
    b.lists(OPEN_LEVEL, ["Earlier entries"] + names[100:200] + ["Later entries"])
    b.stands_on(names[100])
    b.press(UP, Keys.ENTER)
    b.stands_on(names[99])
    b.go_to("/many/nothing")
    b.sees("#find-note", "No key begins with that text")
    b.press(*[Keys.BACKSPACE] * len("nothing"), names[-2], Keys.ENTER)
    b.lists(OPEN_LEVEL, ["First entries"] + names[-2:] + ["last"])
    b.lists("#key-title", ["/many/" + names[-2]])

    # Transactions that erase a thousand keys and bring them back, until the page can't take them all.
    def flood():
        for to in (before, full) * 3:
            seen = c.ask(1, "GET", "/v1/status").version.split(":")[1]
            c.ask(1, "POST", f"/v1/rollback?prefix=/flood/&to={to}&seen={seen}&actor=flood").expect(200)
        return b.texts("#changes .gap")
    put_many(c, [f"/flood/{n}" for n in range(1000)])
    full = put(c, "/flood/last", "z")
    b.until(flood, lambda gaps: any("too fast" in gap for gap in gaps), "the list should tell of a gap")

    def one_more():  # which may still fall into a gap
        put(c, "/many/later", "z")
        return b.texts("#changes li:first-child a")
    b.until(one_more, lambda newest: newest == ["/many/later"], "the list should go on")
    b.sees(OPEN_LEVEL, "later")
    equal(len(b.texts("#changes li")), 100, "rows of changes")
    b.stands_on(names[-2])


@pytest.mark.logs("Failed to load resource")
def test_changes_that_a_restart_has_lost_are_a_gap(c, b):
    here = c.followers()[0]
    b.open(c.http[here], "#/gap")
    put(c, "/gap", "seen")
    b.lists("#value", ["seen"])
    c.stop(here)
    c.ask(c.leader(), "PUT", "/v1/kv/gap", b"missed").expect(200)
    usual, c.http[here] = c.http[here], c.http[GUESTS[0]]  # where the page doesn't find it
    c.start(here)
    c.wait_ready(here)
    c.ask(here, "POST", "/v1/snapshot").expect(200)
    c.stop(here)
    c.http[here] = usual
    c.start_with(here, "--read-only")
    b.sees("#changes .gap", "changes may be missing")
    b.lists("#value", ["missed"])
    b.sees("#history-note", "history begins at revision")
    b.sees("#feed-state", "Live")
    c.ask(c.leader(), "PUT", "/v1/kv/gap", b"live again").expect(200)
    b.sees("#changes li:first-child", "/gap")
    b.lists(REMOVED, ["missed"])
    b.sees("#roll-back[aria-disabled=true]", "Read-only")
    c.stop(here)
    c.start(here)
    c.wait_ready()


@pytest.mark.logs("Failed to load resource")
def test_trouble_is_told_in_words(c, b):
    leader = c.leader()
    here, other = (i for i in NODES if i != leader)
    b.open(c.http[here])
    b.sees("#verdict", f"Node {leader} leads, and all members keep up")
    b.lists("#members li:has(.leader) strong", [f"Node {leader}"])
    b.sees(f"#members li:nth-child({here})", "this server")
    b.sees(f"#members li:nth-child({other})", "Up to date")

    c.members[other].send_signal(signal.SIGSTOP)
    for n in range(3):
        c.ask(leader, "PUT", f"/v1/kv/trouble/{n}", b"v").expect(201)
    b.sees("#verdict", f"Node {other} ")  # is behind; on a slow machine it may count as silent by now
    card = b.texts(f"#members li:nth-child({other}) .state")[0]
    require(int(re.search(r"(\d+) entries behind", card)[1]) >= 3, "the member's card says", card)
    b.screenshot("behind")
    c.kill(other)
    b.sees("#verdict", f"Node {other} doesn't answer the leader")
    b.sees("#verdict", "If one more voter fails")
    looks_right(b, "gone")

    c.kill(here)
    b.sees("#verdict", "This server doesn't answer")
    b.sees("#feed-state", "Not connected")
    b.screenshot("silent")
    c.kill(leader)
    c.start(here)
    b.sees("#verdict", "has no known leader")
    b.screenshot("no-leader")
    c.start(leader)
    c.start(other)
    c.wait_ready()
    put(c, "/trouble/over", "v")
    b.lists("#changes a", [f"/trouble/{name}" for name in ("over", 2, 1, 0)])  # no gap, nothing twice
    b.sees("#verdict", "all members keep up")


def test_a_durable_history_with_a_gap_can_be_rolled_back(c, b):
    lone = GUESTS[1]
    with c.alone("--snapshot-on-stop") as restart:
        first = c.ask(lone, "PUT", "/v1/kv/old?actor=ann", b"kept").json()["revision"]
        c.ask(lone, "PUT", "/v1/kv/old", b"not kept").expect(200)
        c.ask(lone, "DELETE", "/v1/kv/old").expect(200)
        c.stop(lone)
        restart()
        b.open(c.http[lone], "#/old")
        b.sees("#key-facts", "or earlier")
        b.lists("#history td:nth-child(4)", ["erased", "kept"])
        b.sees("#roll-back", f"revision {first}…")
        b.tab_to("#roll-back")
        b.press(Keys.ENTER)
        b.lists("#confirm-diff ins", ["kept"])
        b.tab_to("#actor", backwards=True)
        b.press("bob", Keys.ENTER)
        b.lists("#value", ["kept"])
        b.driver.get("about:blank")
    with c.alone("--keep-format"):
        b.open(c.http[lone])
        b.sees("#upgrade", "confman upgrade")
        b.driver.get("about:blank")


@pytest.mark.logs("status of 412")
def test_search_finds_a_part_of_a_key(c, b):
    for key in ("/hay/a/Needle", "/hay/b", "/hay/c/needles/x"):
        put(c, key, "of " + key)
    b.open(c.http[1])
    b.press("/", "eedle")
    b.lists("#found a", ["/hay/a/Needle", "/hay/c/needles/x"])
    b.sees("#find-note", "2 keys contain it")
    b.press(Keys.ENTER)
    b.stands_on("/hay/a/Needle")
    b.press(DOWN, Keys.ENTER)
    b.lists("#value", ["of /hay/c/needles/x"])

    b.press("/", "/hay/new")
    b.lists("#found a", ["New key /hay/new"])
    b.press(DOWN, Keys.ENTER)
    edit(b, "two\nlines")
    b.tab_to("#edit-yes")
    b.press(Keys.ENTER)
    b.sees("#edit-problem", "Enter your name")
    put(c, "/hay/new", "written meanwhile")
    b.press("ann", Keys.ENTER)
    b.sees("#edit-problem", "has changed since you opened it")
    b.lists("#value", ["written meanwhile"])
    b.press(Keys.ESCAPE)
    edit(b, "two\nlines")
    save(b, "")
    b.lists("#history td:nth-child(4)", ["two… 9 bytes", "written meanwhile"])
    equal(stored(c, "/hay/new").body, b"two\nlines", "the new value")


def edit(b, value):
    b.sees("#change", "…")
    b.tab_to("#change")
    b.press(Keys.ENTER)
    b.until(lambda: b.focus_is("#edit-value"), bool, "the dialog should open")
    b.press(value)


def save(b, comment, name="ann"):
    b.tab_to("#edit-actor")  # Tab selects the field's text.
    b.press(name, Keys.TAB, comment, Keys.ENTER)


def setting_row(b, key):
    b.sees("#settings-rows th", key)
    place = b.texts("#settings-rows th").index(key) + 1
    return f"#settings-rows tr:nth-child({place}) td"


@pytest.mark.logs("status of 422")
def test_a_setting_is_shown_and_edited_with_validation(c, b):
    with c.shops():
        b.open(c.http[1])
        b.lists(setting_row(b, "/shop/timeout"),
                ["How long to wait for the bank", "duration, 1ms to 1min", "250ms default", "3 up to date"])
        b.sees(setting_row(b, "/shop/banner"), "The text in <h1> & <title>")
        b.lists(setting_row(b, "/shop/banner") + " .state", ["2 up to date", "1 from the environment"])
        b.tab_to("#settings-filter")
        b.press("BANK")
        b.lists("#settings-rows th", ["/shop/timeout"])
        b.press(*[Keys.BACKSPACE] * 4, Keys.TAB, Keys.END, Keys.ENTER)
        b.lists("#key-title", ["/shop/timeout"])
        b.lists("#key-setting dd", ["duration", "250ms", "1ms to 1min", "shop 2.4.1"])

        edit(b, "5oo")
        b.sees("#edit-verdict", "shop 2.4.1")
        looks_right(b, "edit")
        save(b, "")
        b.sees("#edit-problem", "Nothing was written")
        stored(c, "/shop/timeout").expect(404)
        b.tab_to("#edit-value", backwards=True)
        b.press(Keys.END, Keys.BACKSPACE, Keys.BACKSPACE, "s")
        b.lists("#edit-verdict p", ["Valid."])
        save(b, "the bank is slow")
        b.sees("#key-done", "Saved at revision")
        b.lists("#history td:nth-child(4), #history td:last-child", ["5s", "ann the bank is slow"])
        b.sees("#fleet-rows td", "5s revision")

        edit(b, "5oo")
        b.sees("#edit-verdict", "shop 2.4.1")
        b.press(Keys.TAB, " ")
        save(b, "")
        b.sees(setting_row(b, "/shop/timeout"), "3 refused")
        b.sees("#fleet-rows td", "Has refused the value")
        b.sees("#fleet-rows td", "5s revision")
        looks_right(b, "refused")
        edit(b, "")
        b.tab_to("#edit-erase")
        b.press(" ")
        save(b, "")
        b.sees(setting_row(b, "/shop/timeout"), "250ms default")

        put(c, "/shop/password", "first-secret", actor="ann")
        b.open(c.http[1], "#/shop/password")
        b.sees("#key-facts", "secret")
        edit(b, "second-secret")
        save(b, "")
        b.lists("#history td:nth-child(4)", ["(secret)", "(secret)"])
        b.sees("#diff", "does not show its values")
        b.sees("#changes p", "put, secret")
        b.sees(setting_row(b, "/shop/password"), "(secret)")
        require("-secret" not in b.driver.page_source, "the page has a secret")
        equal(stored(c, "/shop/password").body, b"second-secret", "the secret")


def test_a_rollout_shows_its_progress_and_can_be_aborted(c, b):
    newest = "#rollout-list > li:first-child "

    def roll_out(value, comment, bake):
        b.open(c.http[1], "#/shop/quota")
        b.sees("#key-setting", "changes by a staged rollout")
        edit(b, value)
        b.sees("#edit-verdict", "A running process checks it when you save")
        b.tab_to("#edit-bake")
        b.press(bake, Keys.TAB, "1, 100%")
        b.screenshot("plan")
        b.tab_to("#edit-value", backwards=True)
        save(b, comment)
        b.sees("#key-done", "Started rollout")
        b.sees(newest, comment)

    with c.shops():
        roll_out('{"rate": 150}', "more for <b>all</b>", "100ms")
        b.sees(newest + ".outcome", "Completed")
        b.lists("#value", ['{"rate": 150}'])
        roll_out('{"rate": 13}', "fewer at night", "1m")
        b.sees(newest + ".outcome", "Rolled back in stage 1 of 2")
        b.sees(newest + ".outcome", "over 5% errors")
        roll_out('{"rate": 120}', "back a little", "1m")
        b.sees(newest + ".cohort", "In use in 1 of 1 process")
        b.lists(newest + "[aria-current]", ["1"])
        b.sees("#fleet-rows td", "Uses the value of a rollout")
        b.until(lambda: b.look("return document.querySelector('progress').value"), bool, "time should pass")
        looks_right(b, "rollout")
        b.tab_to(newest + ".abort", backwards=True)
        b.press(Keys.ENTER)
        b.sees(newest + ".outcome", "Aborted")
        require(b.focus_is(newest + "h3"), "the focus has left with the button")
        b.sees(setting_row(b, "/shop/quota"), "3 up to date")
        equal(stored(c, "/shop/quota").body, b'{"rate": 150}', "the key after an abort")
        equal(b.look("return document.querySelectorAll('main b, main h1').length"), 0, "elements")


@pytest.mark.logs("status of 503")
def test_a_value_can_be_forced_when_no_process_answers_the_trial(c, b):
    lone = GUESTS[1]
    with c.alone(), c.shop(lone) as shop:
        b.open(c.http[lone], "#/shop/quota")
        b.sees(setting_row(b, "/shop/quota"), "1 up to date")
        c.ask(lone, "PUT", "/v1/kv/shop/quota?now=1", b'{"rate": 1}').expect(201)
        b.lists("#value", ['{"rate": 1}'])
        edit(b, '{"rate": 2}')
        b.sees("#edit-verdict", "Valid so far")
        b.tab_to("#edit-staged")
        b.press(UP)
        b.tab_to("#edit-value", backwards=True)
        with shop.paused():
            save(b, "")
            b.sees("#edit-problem", "Try again, or skip the checks")
        b.tab_to("#edit-force", backwards=True)
        b.press(" ")
        save(b, "")
        b.lists("#history tr:first-child td:last-child", ["ann (forced)"])
        b.driver.get("about:blank")

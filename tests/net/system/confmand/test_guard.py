"""Cases about Host, DNS rebinding and conditional requests."""

from harness import equal


CHROME = "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0 Safari/537.36"
BROWSERS = (
    {"User_Agent": CHROME},
    {"Referer": "http://rebound.example/"},
    {"Sec_Fetch_Site": "same-origin"},
    # The page has replaced every header that it can.
    {"User_Agent": "curl/8", "Accept_Language": "*", "Accept_Encoding": "gzip, deflate"},
    {"User_Agent": "Mozilla/5.0 PowerShell/7.4", "Accept_Language": ""},
)
SCRIPTS = (
    {},
    {"User_Agent": "python-requests/2.32", "Accept_Encoding": "gzip, deflate"},
    {"User_Agent": "node", "Accept_Language": "*", "Sec_Fetch_Mode": "cors"},
    {"User_Agent": "Deno/2.1", "Accept_Language": "*", "Accept_Encoding": "gzip,br"},
    {"User_Agent": "Mozilla/5.0 (Windows NT 10.0; en-US) WindowsPowerShell/5.1"},
)


def test_a_browser_reads_nothing_under_a_foreign_name(c):
    key = "/v1/kv/rebound"
    c.ask(1, "PUT", key, b"secret").expect(201)
    of_keys = key, "/v1/kv", "/v1/tree", "/v1/watch", "/v1/history/rebound", "/v1/diff?from=1"
    of_the_member = "/v1/status", "/v1/members", "/v1/lag", "/metrics", "/healthz"
    for target in (*of_keys, *of_the_member, "/", "/page.js", "/nothing"):
        c.ask(1, "HEAD", target, Host="rebound.example", User_Agent=CHROME).expect(403)
    for headers in BROWSERS:
        for host in ("rebound.example:80", "127.0.0.1.rebound.example", "localhost.rebound.example"):
            c.ask(1, "GET", key, Host=host, **headers).expect_problem(403, "cross_origin")
        for host in ("LocalHost:1", "10.0.0.1", "[::1]:1"):
            equal(c.ask(1, "GET", key, Host=host, **headers).expect(200).body, b"secret", host)
    for headers in SCRIPTS:
        c.ask(1, "GET", key, Host="any.name", **headers).expect(200)
        c.ask(1, "PUT", key, b"secret", Host="any.name", **headers).expect(200)
    with c.alone("--http-names", "Conf.example"):
        c.ask(5, "GET", "/", Host="conf.EXAMPLE:1", User_Agent=CHROME).expect(200)


def test_host_must_be_there_once_and_well_formed(c):
    def ask(lines, start="GET /healthz HTTP/1.1"):
        return c.send(1, "".join(f"{line}\r\n" for line in (start, *lines, "")).encode())

    for lines in ((), ("Host: a", "Host: a"), ("Host:", "Host: a"), ("Host: a", "Host:")):
        ask(lines).expect(400)
    bad_names = "a b", "a, b", "a/b", "u@a", "a:b", "a:1:2", "a%2", "é"
    for host in (*bad_names, "::1", "[::1", "[a]", "[]", "[::1]x"):
        ask([f"Host: {host}"]).expect(400)
        ask([f"Host: {host}"], "GET /healthz HTTP/1.0").expect(400)
    for host in ("", "a:", "my_service.local.:80", "a%2D", "[::ffff:1.2.3.4]:1", "[fe80::1%25eth0]"):
        ask([f"Host: {host}"]).expect(200)
    ask([], "GET /healthz HTTP/1.0").expect(200)
    ask([], "GET http://a/healthz HTTP/1.1").expect(400)
    for authority in ("", "u@a"):
        ask(["Host: a"], f"GET http://{authority}/healthz HTTP/1.1").expect(400)
    ask(["Host: localhost", "Accept-Language: en"], "GET http://rebound.example/healthz HTTP/1.1").expect(403)


def test_conditions_follow_rfc_9110_for_every_method(c):
    key = "/v1/kv/rfc"
    # Pairs of If-Match and If-None-Match, by their effect on a GET. N stands for the key's revision.
    passing = [(match, None) for match in ('"N"', '"1", "N"', ', "a,b" ,,"N",', "*")]
    passing += (None, ""), (None, '"1", "a,"'), ('"N"', '"1"')
    failing = [(match, None) for match in ('W/"N"', '"0N"', '"1", "x"', '"0"', "")] + [('"1"', '"N"')]
    cached = [(None, 'W/"N"'), (None, '"1", "N"'), (None, "*"), ('"N"', '"N"'), ("*", "*")]
    statuses = dict.fromkeys(passing, 200) | dict.fromkeys(failing, 412) | dict.fromkeys(cached, 304)
    for (match, none_match), status in statuses.items():
        for method, query in (("GET", ""), ("HEAD", ""), ("PUT", ""), ("PUT", "?actor=a"), ("DELETE", "")):
            tag = c.ask(1, "PUT", key, b"old").headers["ETag"]
            given = {"If_Match": match, "If_None_Match": none_match}
            headers = {name: v.replace("N", tag.strip('"')) for name, v in given.items() if v is not None}
            reads = method in ("GET", "HEAD")
            answer = c.ask(1, method, key + query, b"new" if method == "PUT" else None, **headers)
            equal(answer.status, 412 if status == 304 and not reads else status, f"{method} with {headers}")
            unchanged = c.ask(1, "GET", key).headers["ETag"] == tag
            equal(unchanged, reads or status != 200, f"the key stays after {method} with {headers}")
    missing = "/v1/kv/rfc-missing"
    c.ask(1, "GET", missing, If_Match="*").expect(404)
    c.ask(1, "PUT", missing, b"x", If_Match='"1", "2"').expect_problem(412, "compare_failed")
    c.ask(1, "DELETE", missing, If_None_Match="*").expect(200)
    tag = c.ask(1, "PUT", missing, b"x", If_None_Match='"1"').expect(201).headers["ETag"]
    two_lines = f'DELETE {missing} HTTP/1.1\r\nHost: x\r\nIf-Match: "1"\r\nIf-Match: {tag}\r\n\r\n'
    c.send(1, two_lines.encode()).expect(200)


def test_conditions_count_where_there_is_no_entity_tag(c):
    lead = c.leader()
    for target in ("/", "/v1/kv", "/v1/status", "/v1/watch"):
        c.ask(1, "GET", target, If_Match='"1"').expect_problem(412, "precondition_failed")
        equal(c.ask(1, "GET", target, If_None_Match="*").expect(304).body, b"", "the body of a 304")
        c.ask(1, "HEAD", target, If_Match="*", If_None_Match='"1"').expect(200)
    for target in ("/v1/snapshot", "/v1/backup?name=never", "/v1/sessions", "/v1/sessions/1"):
        c.ask(1, "POST", target, If_Match='"1"').expect_problem(412, "precondition_failed")
    for target in ("/v1/leader", "/v1/members?priority=1,2"):
        c.ask(lead, "POST", target, If_Match='"1"').expect_problem(412, "precondition_failed")
    c.ask(lead, "DELETE", "/v1/members/1", If_Match='"1"').expect(412)
    # An error or a redirect takes precedence, and OPTIONS ignores conditions.
    c.ask(1, "GET", "/v1/kv?limit=0", If_Match='"1"').expect(400)
    c.ask(c.followers()[0], "POST", "/v1/leader", If_Match='"1"').expect(307)
    c.ask(1, "OPTIONS", "/v1/kv/a", If_Match='"1"').expect(204)

"""Certificates of one template, the HTTP ports, and the addresses that the command line chooses."""

import pytest
from harness import DaemonCluster, equal, eventually, require, run, secret_of
from harness.servers import ServerCluster, shows

from .teams import Page, fetch


def certify(c, name, path):
    """Issues a certificate for an hour, as cert-manager does from a template."""
    own, authority = c.path(f"certs/{name}"), c.path("certs/ca")
    extensions = (f"subjectAltName=URI:confman://shop/{path}", "extendedKeyUsage=serverAuth,clientAuth")
    run(
        *("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", f"/CN={name}", "-days", "1"),
        *("-CA", authority + ".crt", "-CAkey", authority + ".key", "-addext", "basicConstraints=CA:FALSE"),
        *(word for extension in extensions for word in ("-addext", extension)),
        *("-keyout", own + ".key", "-out", own + ".crt"),
    )
    return {"tls_certificate": own + ".crt", "tls_key": own + ".key", "tls_ca": authority + ".crt"}


def test_a_certificate_names_a_host(machine, cluster):
    c = cluster(*(machine(f"billing-{i}") for i in range(3)), kind=ServerCluster, allow_open_port=0)
    c.options |= {"cluster": "shop", "role": "admin=read:/,write:/,administer"}
    c.make_certificates("certs", "admin")
    _, ca, _, certificate, _, key = c.credentials("admin")
    c.environment |= {"CONFMAN_CA": ca, "CONFMAN_CERT": certificate, "CONFMAN_KEY": key}
    files = {i: certify(c, each.name, f"member/{each.name}") for i, each in c.machines.items()}
    for i in c.nodes:
        c.start(i, **files[i])
    c.change(16)
    c.wait_healthy()("metrics").prints("confman_certificate_issue_timestamp_seconds")
    c.wipe(3)
    require(c.start(3, **files[2]).members[3].wait(20) != 0, "it runs with another host's certificate")
    require("its own certificate" in c.members[3].output(), c.members[3].output())
    # It lists itself under the name in its certificate, but the others have dialed another.
    c.machines[3].resolve("impostor", c.machines[3].address)
    listed = "billing-0,billing-1,impostor"
    c.start(3, members=listed, id=3, **certify(c, "impostor", "member/impostor"))
    eventually(lambda: "the member at 'impostor'" in c.log_of(1) + c.log_of(2), "a member refuses it")
    c.wipe(3)
    shows(c.start(3, **files[3]).members[3], "16 workers, values, ready, voting")


def test_confmand_serves_http_only_on_request_and_within_a_role(cluster):
    c = cluster(kind=DaemonCluster, nodes=(1,), role="viewer=read:/public")
    c.environment["CONFMAN_SECRET"] = secret = secret_of("a")
    c.options["secret_file"] = c.path(c.file("secret", secret))
    without_http = [word for word in c.command(1, **c.options) if not word.startswith("--http")]
    server = c.launch(*without_http)
    c.put("/public/a", "1"), c.put("/private/b", "2")
    c("check", "--skip", "disk", code=None).prints("no process reports an open port")
    with pytest.raises(ConnectionRefusedError):
        c.request(1, "GET", "/v1/status")
    equal(server.stop(), 0)

    c.start(http_role="viewer").leader()
    equal(c.request(1, "GET", "/v1/kv/public/a?consistency=linearizable"), (200, "1"))
    for method, target in (
        ("GET", "kv/private/b"),
        ("GET", "kv?prefix=/"),
        ("GET", "history/private/b"),
        ("GET", "watch?prefix=/"),
        ("GET", "tree?prefix=/"),
        ("PUT", "kv/public/a"),
        ("DELETE", "kv/public/a"),
        ("POST", "snapshot"),
        ("POST", "sessions"),
        ("DELETE", "sessions/6"),
    ):
        equal(c.request(1, method, "/v1/" + target)[0], 403, f"{method} {target}")
    eventually(lambda: "as viewer" in c("check", code=None).out, "check names the HTTP port")


def test_the_page_needs_its_token_its_origin_and_its_host_name(team):
    page = Page(team.serve("ui"))
    key = page.root + "v1/kv/billing/workers"
    equal(fetch(page.root)[0], 200)
    for url in (key, key + "?token=" + page.token[:-1], page.root + "v1/status", page.root + "metrics"):
        equal(fetch(url)[0], 403, url)
    equal(fetch(key + "?token=" + page.token), (200, "16"))
    equal(page("v1/kv/billing/workers", "PUT", "1", Origin="http://shop.example")[0], 403)
    equal(page("v1/kv/billing/workers", Host="shop.example")[0], 403)
    equal(team.value("/billing/workers"), "16")
    team("ui", "--http", "0.0.0.0:0", code=2).says("loopback")


def test_the_command_line_reads_the_servers_file(team):
    listed = team.environment.pop("CONFMAN_MEMBERS")
    team.file("secret", team.environment.pop("CONFMAN_SECRET"))
    team.file("billing.toml", f"members = {listed.split(',')}\nsecret-file = '{team.path('secret')}'\n")
    equal(team("get", "/billing/workers", "--config", "billing.toml").says(listed, "billing.toml").out, "16")
    team("get", "/billing/workers", "-a", team.addresses[1], environment={"CONFMAN_CONFIG": "billing.toml"})


def test_a_script_for_the_default_address_reaches_no_other_cluster(machine, cluster):
    """The machines have their own loopback interfaces."""
    c = cluster(machine("billing-0"), allow_open_port=1).start().wait_healthy("disk,spare")
    c.put("/a", "listed")
    c.environment["CONFMAN_MEMBERS"] = c.environment.pop("CONFMAN_ADDRESS")
    c.prefix = machine("laptop").prefix
    c("get", "/a", "--timeout", "1s", code=3).says("billing-0:7401", "CONFMAN_ADDRESS")
    c.launch(*c.prefix, c.command(1)[-1], "--confman-dev").wait_for("4 workers")
    equal(c.value("/a"), None)
    c.environment |= {"CONFMAN_DEV": "1", "CONFMAN_SECRET": secret_of("a")}
    c("get", "/a", code=5).says("127.0.0.1")

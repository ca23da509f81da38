"""One secret secures every port, and issues certificates for less trusted machines."""

import os
import tempfile
import time
from pathlib import Path

import pytest
from harness import built, equal, eventually, free_address, require, secret_of

from .teams import Page, Team, uses


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("correct horse battery staple", "passphrase"),
        (secret_of("a")[:-1], "incomplete"),
        (secret_of("a").replace("_", "_0")[:-1], "mistyped"),
        (f'"{secret_of("a")}"', "quotes"),
    ],
)
def test_only_a_generated_secret_is_accepted(cluster, text, cause):
    c = cluster(kind=Team).use_secret(text)
    server = c.start(1).members[1]
    equal(server.wait(20), 1)
    for said in (server.output(), c("status", code=None).err):
        require(cause in said and text[12:28] not in said, said)


def test_a_secret_is_no_argument(cluster):
    c, secret = cluster(), secret_of("a")
    server = c.start(1, flags=[f"--confman-secret={secret}"]).members[1]
    equal(server.wait(20), 1)
    misplaced = [c("status", flag, secret, code=2).err for flag in ("--secret-file", "--secret", "--cert")]
    misplaced += [c(*words, secret, code=2).err for words in ((), ("check",), ("get",), ("put",))]
    for said in (server.output(), *misplaced):
        require(secret[9:] not in said, said)


@pytest.mark.parametrize(
    ("folder_mode", "file_mode", "is_exposed"),
    ((0o755, 0o644, True), (0o755, 0o640, False), (0o700, 0o644, False)),
)
def test_a_secret_that_every_user_can_read_is_reported(cluster, folder_mode, file_mode, is_exposed):
    with tempfile.TemporaryDirectory(dir="/tmp") as folder:
        secret = Path(folder, "secret")
        secret.write_text(secret_of("a"))
        secret.chmod(file_mode)
        secret.parent.chmod(folder_mode)
        server = cluster(nodes=(1,)).start(secret_file=secret).members[1]
        server.wait_for("4 workers")
        server.terminate()
        equal(server.wait(20), 0)
        equal(server.output().count(f"can read the secret file '{secret}'"), int(is_exposed))


def test_every_port_refuses_with_the_cause(team):
    """The ports are those of a member and of a relay. The callers are clients, readers and members."""
    c, relay = team, free_address()
    uses(c.start_reader("relay.log", relay=relay), 16)
    for address in (c.addresses[1], relay):
        for secret, cause in ((secret_of("wrong"), "wrong or retired secret"), (None, "TLS")):
            with c.another(f"caller{len(os.listdir(c.directory))}", (1,)) as caller:
                if secret:
                    caller.use_secret(secret)
                caller("get", "/billing/workers", "-a", address, code=5).says(cause)
                reader = caller.start_reader(members=address, ready_timeout="1s")
                reader.wait_for(cause)
                equal(reader.wait(20), 1)
    for secret, cause in ((secret_of("wrong"), "wrong or retired secret"), (None, "plain text")):
        c.stop(3)
        c.start(3, secret=secret).members[3].wait_for(cause)
    c.members[1].wait_for("wrong or retired secret"), c.members[1].wait_for("plain text")


def test_a_watch_says_that_its_secret_was_retired(cluster):
    c = cluster(kind=Team, nodes=(1,)).use_secret(secret_of("old"))
    c.start().change(16)
    watch = c.launch(c.program, "watch", "/billing/", "--timeout", "1s", environment=c.environment)
    eventually(lambda: c("put", "/billing/workers", "17") and "17" in watch.output(), "the watch runs")
    with watch.paused():  # It must not report the restart as an outage.
        c.stop(1)
        c.use_secret(secret_of("new")).start(1).change(18)
    watch.wait_for("receiving no changes.*retired secret")


def test_the_secret_is_turned_on_in_stages(cluster):
    c = cluster(kind=Team)
    c.environment["CONFMAN_ADDRESS"] = c.environment["CONFMAN_MEMBERS"]
    c.start().wait_healthy()
    readers = {name: c.start_reader(name) for name in ("early.log", "late.log")}

    def restart_reader(name):
        readers[name].stop()
        readers[name] = c.start_reader(name)

    c.use_secret(c.new_secret())
    for number, stage in enumerate(("accept", "dial", "only")):
        c.options["tls_stage"] = c.environment["CONFMAN_TLS_STAGE"] = stage
        steps = (lambda: restart_reader("early.log"), lambda: c.roll(2), lambda: c.roll(3, 1))
        for workers, step in enumerate((*steps, lambda: restart_reader("late.log")), 10 + 4 * number):
            step()
            c.change(workers, *readers.values())
    del c.environment["CONFMAN_SECRET"]
    c("status", code=5)


def test_a_certificate_has_a_role_and_expires(cluster):
    c = cluster(kind=Team, role="web=read:/billing,declare:/billing")
    c.use_secret(c.new_secret()).start().change(16)
    c("certificate", "web/web-7", "web.pem")
    c("certificate", "web", "short.pem", "--valid", "1s")
    equal(os.stat(c.path("web.pem")).st_mode & 0o777, 0o600)
    os.chmod(c.path("web.pem"), 0o644)
    c("certificate", "web/web-7", "web.pem")
    equal(os.stat(c.path("web.pem")).st_mode & 0o777, 0o640, "the mode after a renewal")
    require(c.options["secret"][9:].encode() not in c.read("web.pem"), "the file has the secret")
    reader = c.start_reader(secret=None, cert=c.path("web.pem"), ca=c.path("web.pem"), prefix="/billing/")
    c.change(17, reader)

    own = ("--cert", "web.pem", "--ca", "web.pem", "-a", c.addresses[1])
    equal(c("get", "/billing/workers", *own).out, "17")
    c("put", "/billing/workers", "1", *own, code=5).says("write")
    page = Page(c.serve("ui", *own))
    equal(page("v1/kv/billing/workers"), (200, "17"))
    equal(page("v1/kv/billing/workers?actor=ann", "PUT", "1")[0], 403)
    equal(page("v1/kv/other")[0], 403)
    time.sleep(1.5)
    c("status", "--cert", "short.pem", "--ca", "short.pem", "-a", c.addresses[1], code=None).says("expired")


def test_a_strict_node_opens_a_port_only_on_request(machine, cluster):
    c = cluster(machine("billing-0"), allow_open_port=0)
    server = c.start().members[1]
    equal(server.wait(20), 1)
    require("confman secret" in server.output() and "ALLOW_OPEN_PORT" in server.output(), server.output())
    equal(c.start(plain_clients="none").members[1].wait(20), 1)
    c.start(allow_open_port=1).wait_healthy("disk,spare")
    relay = {"CONFMAN_MEMBERS": "billing-0", "CONFMAN_RELAY": "web:7402"}
    command = (*machine("web").prefix, built(c.build, "billing"))
    c.launch(*command, environment=relay).wait_for("ALLOW_OPEN_PORT")
    c.launch(*command, environment=relay | {"CONFMAN_ALLOW_OPEN_PORT": "1"})
    eventually(lambda: "serves relay" in c("check", code=None).out, "check names the relay")
    c("check", code=None).prints("open: node 1")

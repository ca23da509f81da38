"""Secrets stay out of the output, and no command does or claims more than it may."""

import base64
import os

from harness import Unavailable, equal, require

from .fleets import BILLING, wait_for_fleet
from .test_sync import Sync

OPTIONS = BILLING


def test_a_key_in_place_of_a_path_is_not_printed(c):
    c.require_tls()
    c.make_certificates("pasted", "admin")
    paths = c.variables_of("admin", "pasted")
    pem = c.read("pasted/client-admin.key").decode()
    body = "".join(pem.splitlines()[1:-1])
    for text in (pem, pem.replace("\n", "\\n"), body, base64.b64encode(pem.encode()).decode()):
        for name in paths:
            said = c("status", environment={**paths, name: text}, code=None).says("give the file's path").err
            require(not any(text[at : at + 12] in said for at in range(len(text) - 12)), said)


def test_a_purge_covers_rollouts_and_trials(c):
    wait_for_fleet(c, 3)
    stages = ("--stages", "1,100%", "--bake", "1s")
    c("put", "/billing/timeout", "7s", *stages)
    c("put", "/billing/mode", "sesame in a rollout", *stages)
    for value in ("sesame in a trial", "plain"):
        c.put("/billing/mode", value)
    c("rollout", "--json").prints("sesame")
    c("history", "/billing/mode", "--purge", "--yes")
    require("sesame" not in c("rollout", "--json").prints("7s").out, "a rollout shows the value")
    c("backup", "purged.backup")
    require(b"plain" in c.read("purged.backup") and b"sesame" not in c.read("purged.backup"), "the backup")


def test_a_link_of_another_user_redirects_no_write(c):
    if os.getuid() != 0:
        raise Unavailable("only root can make another user's link")

    def link_of_service(target, name):
        os.symlink(target, c.path("link"))
        os.lchown(c.path("link"), 12345, 12345)
        os.rename(c.path("link"), c.path(name))

    c.put("/linked/a", "1")
    c.file("root/app.json", "{}")
    os.chown(c.path(c.file("service/own.json", "{}")), 12345, 12345)
    sync = Sync(c, "/linked/", "service/app.json").shows({"a": "1"})
    link_of_service("../root/app.json", "service/app.json")
    link_of_service("../root", "service/folder")
    c.put("/linked/a", "2")
    sync.says("is not followed")
    for path in ("service/app.json", "service/folder/new.json"):
        c("sync", "/linked/", path, "--once", code=None).says("is not followed")
        c("export", "/linked/", "--output", path, code=None).says("is not followed")
    equal((os.listdir(c.path("root")), c.read("root/app.json")), (["app.json"], b"{}"))
    link_of_service("own.json", "service/app.json")
    sync.shows({"a": "2"}).stop()

"""Servers with their own flags, modules and compiler options use the installation that TEST_PREFIX names."""

import functools
import os
import sys
from pathlib import Path

import pytest
from harness import Cluster, eventually
from harness.process import attempt, run
from harness.servers import shows, states

SOURCES = Path(__file__).with_name("hosts")


@pytest.fixture(scope="module")
def libraries():
    return next(Path(os.environ["TEST_PREFIX"]).rglob("confman.pc")).parents[1]


@pytest.fixture(scope="module")
def build(module_directory, libraries):
    @functools.cache
    def compiled(source, *flags, packages=""):
        output = str(module_directory / f"{source}{len(os.listdir(module_directory))}")
        query = "pkg-config", "--cflags", "--libs", "confman-node", *packages.split()
        found = run("env", f"PKG_CONFIG_PATH={libraries}/pkgconfig", *query).split()
        compiler = "g++", "-std=c++20", "-Wall", "-Wextra", "-Werror"
        run(*compiler, *flags, SOURCES / f"{source}.cpp", "-o", output, *found)
        return output

    return compiled


class Hosts(Cluster):
    def command(self, i, words, **options):
        variables = [word for word in super().command(i, **options) if word.startswith("CONFMAN_")]
        return ["env", *variables, f"CONFMAN_ID={i}", *words]


@pytest.fixture
def serve(cluster):
    def start(*words, nodes=(1,), **options):
        c = cluster(kind=Hosts, nodes=nodes, words=words, **options).start()
        for member in c.members.values():
            shows(member, "")
        return c

    return start


def test_gflags_flags_are_settings_that_count_only_when_applied(serve, build, directory):
    safe_point = directory / "applies"
    program = build("gflags_server", "-fno-exceptions", packages="gflags")
    c = serve(program, "--port=81", str(safe_point))
    listed = c("settings").prints("/billing/workers", "int32", "Worker threads", "/billing/password").out
    assert not any(word in listed for word in ("flagfile", "logmailer", "/billing/port", "default-password"))
    c("put", "/billing/workers", "5oo", code=1)
    c("put", "/billing/workers", "5", code=1).says("the validator of --workers")
    c("put", "/billing/ratio", "0.5", "--wait").prints("1 process uses it")
    assert "has not handled it yet" in c("put", "/billing/workers", "6", "--wait=1s", code=None).out
    c("put", "/billing/port", "82", "--force")
    c("put", "/billing/password", "another")
    c.members[1].wait_for("/billing/workers. is not applied yet")
    assert states(c.members[1])[-1] == "4 hello 0.500000 81"
    shows(c.restart(1).members[1], "")
    assert states(c.members[1]) == ["6 hello 0.500000 81"]
    safe_point.touch()
    c("put", "/billing/banner", "applied", "--wait").prints("1 process uses it")
    shows(c.members[1], "^6 applied")


def test_a_rollout_of_a_flag_is_promoted_or_rolled_back(serve, build):
    c = serve(build("gflags_server", "-fno-exceptions", packages="gflags"), "/", nodes=(1, 2, 3))
    stages = "--stages", "1,100%", "--bake", "1s"
    c("put", "/billing/workers", "8", *stages)
    assert c("put", "/billing/banner", "fatal", *stages, code=None).code != 0
    assert (c.value("/billing/workers"), c.value("/billing/banner")) == ("8", None)
    assert sum(map(c.running, c.nodes)) == 2


def test_abseil_flags_are_settings(serve, build):
    # Debian's Abseil includes <ciso646>, which has a #warning.
    program = build("absl_server", "-Wno-error=cpp", packages="absl_flags absl_flags_parse absl_time")
    c = serve(program, "--port=81")
    assert "/billing/port" not in c("settings").prints("int32", "The timeout").out
    c("put", "/billing/workers", "5oo", code=1)
    c("put", "/billing/patience", "soon", code=1).says("the parser of --patience")
    c("put", "/billing/patience", "1m30s", "--wait")
    c("put", "/billing/workers", "1k", "--wait")
    shows(c.members[1], "^1000 1m30s 81")
    shows(c.restart(1).members[1], "")
    assert states(c.members[1]) == ["1000 1m30s 81"]


@pytest.mark.parametrize("flags", [("-Wl,--gc-sections",), ("-rdynamic",)], ids=["plain", "exporting"])
def test_a_setting_in_a_module_follows_its_key(serve, build, flags):
    c = serve(build("server", *flags), build("module", "-fPIC", "-shared", "-fno-exceptions", "-fno-rtti"))
    eventually(lambda: "/billing/motto" in c("settings").out, "the module's setting")
    c("put", "/billing/motto", "bad", code=1).says("the module refuses it")
    c("put", "/billing/motto", "a motto that needs the heap", "--wait")
    shows(c.members[1], "^a motto")
    c("put", "/billing/banner", "stop", code=None)
    assert c.members[1].wait(30) == 0 and "different" not in c.members[1].output()


def test_loading_a_module_never_deadlocks_with_a_starting_node(serve, build):
    module = build("module", "-fPIC", "-shared", "-fno-exceptions", "-fno-rtti")
    for _ in range(20):
        serve(build("server", "-Wl,--gc-sections"), module).kill(1)


def test_a_module_with_a_node_stays_separate_and_the_log_says_so(serve, build):
    c = serve(build("server", "-Wl,--gc-sections"), build("module", "-fPIC", "-shared", "-DOWN_NODE"))
    c.members[1].wait_for("do not follow this program's map")


def test_a_host_under_thread_sanitizer_gets_no_report(serve, build):
    c = serve("setarch", "-R", build("server", "-fsanitize=thread", "-g1"), nodes=(1, 2, 3))
    for i in range(20):
        c("put", "/billing/banner", f"a banner that is too long for a small string, {i}")
    c("put", "/billing/banner", "a banner that arrives in stages", "--stages", "1,100%", "--bake", "1s")
    c("put", "/billing/banner", "stop", code=None)
    for member in c.members.values():
        if member.runs():
            eventually(lambda m=member: not m.runs(), "the end")
        assert member.returncode == 0 and "ThreadSanitizer" not in member.output(), member.output()[:6000]


def test_thread_sanitizer_still_finds_a_race_in_a_callback(serve, build):
    c = serve("setarch", "-R", build("server", "-fsanitize=thread", "-g1"))
    c("put", "/billing/banner", "race")
    c.members[1].wait_for("Location is global .*unguarded")


def test_an_option_gives_callbacks_their_signals(serve, build):
    program = build("server", "-Wl,--gc-sections")
    for option, child in ((1, "has ended"), (0, "was deaf")):
        c = serve(program, callback_signals=option)
        c("put", "/billing/banner", "raise", "--wait")
        c("put", "/billing/banner", "spawn")
        c.members[1].wait_for(f"the child {child}")
        assert ("reloading" in c.members[1].output()) == bool(option)


def test_python_ends_with_its_own_status_during_a_callback(serve, libraries):
    c = serve(f"LD_LIBRARY_PATH={libraries}", sys.executable, str(SOURCES / "ending_job.py"))
    c("put", "/billing/workers", "10", "--timeout", "3s", code=None)
    assert c.members[1].wait(30) == 7


def test_a_server_runs_without_a_cluster(build, process):
    program = build("server", "-Wl,--gc-sections")
    for word in "--help", "-h", "--version":
        assert run(program, word) == "usage: server [MODULE]\n"
    absent = "CONFMAN_MEMBERS=127.0.0.1:1", "CONFMAN_SECRET_FILE=/absent"
    helped = attempt("env", *absent, program, "--help")
    assert helped.stdout == "usage: server [MODULE]\n" and "joins no cluster" in helped.stderr, helped
    for words in ("-h", "db1"), ("--help=false",):
        assert "has no cluster" in attempt(program, *words).stderr
    options = run(program, "--confman-help")
    assert "--confman-members LIST" in options and "--confman-kind KIND" in options and "-http" not in options
    alone = process(program, environment={"CONFMAN_KIND": "none", "CONFMAN_MEMBERS": "127.0.0.1"})
    shows(alone, "^hello")
    assert not any("socket" in os.readlink(file) for file in Path(f"/proc/{alone.pid}/fd").iterdir())

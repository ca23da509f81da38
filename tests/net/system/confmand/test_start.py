"""Cases about running confmand as a service: its file, its log, systemd, certificates."""

import contextlib
import os
import re
import shutil
import signal
import socket
import ssl
import tempfile

from harness import ROOT, Unavailable, attempt, equal, eventually, require, unshared


def run(c, *flags, code=0, says=(), **variables):
    """Returns what confmand prints. It must end by itself with this code, and say these words."""
    assignments = (f"CONFMAN_{name}={value}" for name, value in variables.items())
    done = attempt("env", *assignments, c.confmand, *flags)
    require(done.returncode == code and all(words in done.stderr for words in says), "without", says, done)
    return done


def config(c, name, more=""):
    """Saves a file for node 5, and returns the flags that name it."""
    text = f'id = 5  # this one\nhttp = "{c.http_address(5)}"\ndirectory = "{name}"\ncluster = "{name}"\n'
    return "--config", c.path(c.file(f"{name}.toml", f'{text}members.5 = "{c.addresses[5]}"\n{more}'))


@contextlib.contextmanager
def started(c, *flags, before=(), **environment):
    """Node 5 with these flags alone, and a new log."""
    c.members[5] = c.launch(*before, c.confmand, *flags, environment=environment)
    try:
        c.wait_ready(5)
        yield
        equal(c.stop(5), 0, "the exit status")
    finally:
        c.kill(5)


def test_the_version_is_told(c):
    version = re.search(r'CONFMAN_VERSION_STRING "(.*)"', (ROOT / "include/confman/config.hpp").read_text())
    equal(run(c, "--version").stdout, f"confmand {version[1]}\n", "--version")


def test_the_help_fits_80_columns(c):
    text = run(c, "--help").stdout
    require("--no-clients" in text and max(map(len, text.splitlines())) <= 80, text)


def test_a_file_as_windows_saves_it_works_and_flags_win(c):
    _, path = config(c, "by-file", "max_value_bytes = 1_000\nread-only = true\n")
    c.file(path, b"\xef\xbb\xbf# ours\r\n" + c.read(path).replace(b"\n", b"\r\n"))
    with started(c, "--read-only=false", "--config", path, "--members", f"5={c.addresses[4]}"):
        c.ask(5, "PUT", "/v1/kv/a", b"x" * 1000).expect(201)
        c.ask(5, "PUT", "/v1/kv/a", b"x" * 1001).expect(413)
        equal(c.ask(5, "GET", "/v1/members").json()["members"]["5"]["address"], c.addresses[4], "by the flag")
    require(os.path.isdir(c.path("by-file")), "a relative path begins beside the file")
    check = "--config", ROOT / "tools/confmand/confmand.toml", "--check", "--host-name"
    equal(run(c, *check, "10.0.0.2").stderr, "", "the example")
    run(c, *check, "desk", code=2, says=["--id is missing"])


def test_variables_configure_it_but_those_of_an_operators_shell_do_not(c):
    own = {"MEMBERS": f"far.invalid,{c.addresses[5]}", "CLUSTER": "variables", "HTTP": c.http_address(5)}
    own |= {"AUTO_JOIN": "1", "DIRECTORY": c.path("variables")}
    check = "--check", "--time-percent", "100", "--busy-time-percent", "100"
    said = run(c, *check, says=["node 2: "], **own, PORT="tcp://a:1", LOG_LEVLE="error").stderr
    require("did you mean CONFMAN_LOG_LEVEL?" in said and "PORT" not in said, said)
    run(c, *check, code=2, says=["always a member: remove this option"], **own, KIND="reader")
    flags = config(c, "shell", 'plain-clients = "read:/"')
    run(c, *flags, *check, code=2, says=["CONFMAN_PLAIN_CLIENTS differs from"], PLAIN_CLIENTS="none")
    shell = {"CONFMAN_CLUSTER": "other", "CONFMAN_CERT": "a.crt", "CONFMAN_CONFIG": flags[1]}
    with started(c, *flags, **shell, CONFMAN_READ_ONLY="1", CONFMAN_JOIN="no", CONFMAN_TLS_CA=""):
        c.ask(5, "PUT", "/v1/kv/a", b"x").expect(403)
    require("CONFMAN_JOIN is ignored" in c.log_of(5, 100_000), c.log_of(5))
    require(c.read("shell/cluster").endswith(b"name shell"), "CONFMAN_CLUSTER has renamed the cluster")


def test_a_write_that_waits_for_a_read_in_vain_gets_503(c, cleanup):
    slow = ("--election-ms", "6000", "--request-timeout-ms", "500", "--priority", "4=2")
    for i in (5, 4):
        c.start_with(i, *slow, redirects=False, members=(4, 5), cluster="stalled", directory=f"stalled-{i}")
        cleanup.callback(c.kill, i)
    c.wait_ready(4, 5)
    eventually(lambda: c.ask(5, "GET", "/v1/status").json()["leader"] == 4, "node 4 leads", 60)
    c.members[4].send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, c.members[4].pid, os.WSTOPPED)
    c.ask(5, "PUT", "/v1/kv/a", b"x", If_Match="*").expect_problem(503, "not_ready")
    c.ask(5, "GET", "/v1/kv/a?consistency=linearizable").expect_problem(504, "timed_out")


def test_a_wrong_file_says_where_and_what_to_do(c):
    for more, *words in (
        ("listen = 0.0.0.0:7401", "line 6", "double quotes"),
        ("max-wtches = 1", "line 6", "--max-wtches", "--help"),
        ('\nlog-level = "loud"', "line 7", "info, warning or error"),
        ("id = 6", "line 6", "each name once"),
        ('join = "yes"', "true or false"),
        ("election-ms = 0.5", "line 6", "whole number"),
        ("[priority]\n5 = 1\njoin = true", "line 8", "move it above"),
        ('[tls]\nca = "ca.crt"', "--tls-certificate"),
        ('role.a = "read:/"', "needs TLS"),
        ('plain-clients = ["read"]', "line 6", "read:/PATH"),
        ("a." * 100_000 + "a = 1", "dots"),
        ("a." * 3000 + "a = 1", "name is too long"),
        ("read-only = true\nread_only = false", "twice"),
        ("check = true", "command line"),
        ("".join(f"k{n} = 1\n" for n in range(1001)), "more entries than there are options"),
        ('config = "other.toml"', "command line"),
        ('"\\u001b[2J" = 1', r"'--\x1b[2J'"),
    ):
        run(c, *config(c, "never", more), code=2, says=words)
    wide = c.file("wide.toml", "id = 5".encode("utf-16"))
    for name, words in (wide, "UTF-8"), ("", "directory"), ("none.toml", "No such file"):
        run(c, "--config", c.path(name), code=2, says=[words])
    require(not os.path.exists(c.path("never")), "a refused start made its directory")


def test_a_start_that_the_map_refuses_ends_with_2(c):
    require("in use" in c.refused(1, directory="elsewhere"), "a port that is in use")
    said = c.refused(5, members=(5,), directory="data1")
    equal(said.count("belongs to node 1"), 1, f"how often another node's directory is told ({said})")
    if c.memory(1):  # A sanitizer needs descriptors of its own.
        said = attempt("prlimit", "--nofile=4", *c.command(5, members=(5,)))
        require(said.returncode == 2 and "Too many open files" in said.stderr, said)
        as_nobody = "setpriv --reuid=65534 --inh-caps=+dac_override --ambient-caps=+dac_override".split()
        user = as_nobody if os.getuid() == 0 else []  # The limit on processes does not bind root.
        said = attempt(*user, "prlimit", "--nproc=1", *c.command(5, members=(5,)))
        require(said.returncode == 2 and "no more threads; raise its limits (ulimit" in said.stderr, said)


def test_wrong_flags_are_refused_in_terms_of_flags(c):
    for *flags, words in (
        ("--cluster", "--read-only", "--cluster needs a value"),
        ("--read-only", "false", "--read-only=false"),
        ("--readonly", "no flag '--readonly'"),
        ("--tls-certificate", "", "--tls-key", "", "--tls-ca", "", "is empty"),
        ("--id", "9", "--id is 9"),
        ("--listen", "options.self", "'options.self'"),
        ("--priority", "1", "ID=NUMBER"),
        ("--election-ms", "600000", "3 to 60000"),
        ("--priority", "5=1,5=2", "list each id once"),
        ("--learner", "requires --join"),
        ("--keep-revisions", "valid only with --restore or --recover-from"),
        ("--join", "--restore", "a", "can't be combined: choose one"),
        ("--restore", "a", "--cluster", "", "--cluster is missing"),
        ("--acknowledged-writes-may-be-lost", "valid only with --recover-from"),
        ("--backup-dir", c.path("none"), "is not a directory: create it first"),
        ("--http-peers", "1=http://a:1", "without http://"),
        ("--directory", c.confmand, "is a file"),
        ("--directory", c.confmand + "/data", "one of its parents is a file"),
        ("--http", c.addresses[5], "for the other members"),
    ):
        said = c.refused(5, *flags, "--check", members=(5,))
        require(words in said and " options." not in said, flags, "gives", said)
    for request in ("GET /v1/kv/" + "k" * 600, "DELETE /v1/members/9", "POST /v1/leader?to=9"):
        said = c.ask(c.leader(), *request.split())
        require(400 <= said.status < 500 and not re.search(rb"\(\)|options\.", said.body), said.body)


def test_an_empty_restore_is_warned_of(c):
    for flag in ("--restore", "--recover-from"):
        run(c, *config(c, "empty"), flag, "", "--check", says=[f"{flag} is empty"])


def test_log_lines_have_time_severity_and_kind(c):
    name = "two\nlines \u009b \u202e \u200f \udcff \u00e9"
    with started(c, *config(c, "log"), "--directory", c.path(name)):
        c.members[5].send_signal(signal.SIGHUP)
        c.members[5].wait_for("SIGHUP")  # It is told, and ends nothing.
    line = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z (info|warning|error) ([a-z]+) node 5: \S.*")
    lines = [line.fullmatch(text) for text in c.log_of(5, 100_000).splitlines()]
    require(all(lines), "not every line is an event:", c.log_of(5))
    require({("info", "life"), ("info", "leader")} <= {found.groups() for found in lines}, c.log_of(5))
    escaped = r"two\x0alines \xc2\x9b \xe2\x80\xae \xe2\x80\x8f \xff " + "\u00e9"
    require(escaped in c.log_of(5, 100_000), "what steers a terminal:", c.log_of(5))
    require("no TLS and no roles" not in c.log_of(5), "a warning for loopback")
    # With few files it serves fewer connections, and says so.
    with started(c, *config(c, "log"), "--log-level", "warning", before=("prlimit", "--nofile=512:1024")):
        equal(c.metric(5, "confmand_http_max_connections"), 576, "connections of 1024 files")
    require(" warning bound " in c.log_of(5) and " info " not in c.log_of(5), c.log_of(5))


def test_a_port_beyond_loopback_is_warned_of(c, process):
    """In a network of its own, which nobody can reach."""
    flags = *config(c, "open"), "--log-level", "warning", "--http", "0.0.0.0:8401", "--listen", "0.0.0.0:7401"
    process(*unshared("--net"), c.confmand, *flags).wait_for("has no TLS and no roles")


MACHINE = r"""
set -e
cd "$1"
confmand=$2
address=127.0.0.1
ip link set lo up
fails() { ! "$@"; }
member() { "$confmand" --id 1 --members 1=$address:7401 --http 127.0.0.1:8401 "$@"; }
await() { for _ in $(seq 400); do "$@" && return; sleep 0.05; done; echo "not in time: $*" >&2; false; }
listens() { (exec 3<>/dev/tcp/$1/$2) 2>/dev/null; }
ready() (
  exec 2>/dev/null 3<>/dev/tcp/127.0.0.1/8401
  printf 'GET /readyz HTTP/1.0\r\n\r\n' >&3 && grep -q '^HTTP/1.. 200 ' <&3
)
start() {
  "$confmand" --id 1 --members 1=$address:7401 --http 127.0.0.1:8401 "$@" &
  await ready
}
stop() { kill $!; wait $!; }
volume() { mkdir -p "$1"; mount -t tmpfs -o size=$2 tmpfs "$1"; }
"""


def on_own_machine(c, script):
    """Runs a bash script with a network, mounts and processes of its own."""
    probe = "sh", "-c", 'ip link && mount -t tmpfs tmpfs "$0"', c.directory
    isolated = unshared("--net", "--mount", "--pid", "--fork", "--kill-child", probe=probe)
    arguments = tempfile.mkdtemp(dir=c.directory), c.confmand
    said = attempt(*isolated, "bash", "-c", MACHINE + script, "-", *arguments, seconds=60)
    require(said.returncode == 0, said.stderr[-500:])


def test_a_member_follows_its_name_to_a_new_address(c):
    script = """
        fails member --directory data --http 192.0.2.1:8401 2>said
        grep "can't listen there: .*use an address of this machine" said
        echo 192.0.2.1 me.test >hosts && mount --bind hosts /etc/hosts
        ip address add 192.0.2.1/32 dev lo
        address=me.test
        start --directory data
        listens 192.0.2.1 7401
        echo 192.0.2.2 me.test >hosts
        ip address add 192.0.2.2/32 dev lo
        ip address del 192.0.2.1/32 dev lo
        await listens 192.0.2.2 7401
        stop"""
    on_own_machine(c, script)


def test_a_member_waits_for_its_address(c):
    script = """
        address=192.0.2.1
        (sleep 1 && ip address add 192.0.2.1/32 dev lo) &
        start --directory data
        listens 192.0.2.1 7401
        stop"""
    on_own_machine(c, script)


def test_a_recovery_copes_with_read_only_and_full_disks(c):
    script = """
        volume old 32m
        start --directory old --cluster old
        stop
        volume root 1m
        volume root/data 1m
        mount -o remount,bind,ro old
        mount -o remount,bind,ro root
        mkdir temporary
        export TMPDIR=$PWD/temporary
        recovery='--directory root/data --cluster new --recover-from old --acknowledged-writes-may-be-lost'
        fails member $recovery 2>said
        grep 'root/data/.*No space left' said || { cat said >&2; false; }
        test -z "$(find root/data temporary -mindepth 1)"
        volume root/data 32m
        start $recovery
        stop"""
    on_own_machine(c, script)


def test_a_log_that_nobody_reads_holds_nothing_up(c, cleanup):
    reading, writing = os.pipe2(os.O_NONBLOCK)
    with contextlib.suppress(BlockingIOError):
        while True:
            os.write(writing, b"\n" * 512)
    os.set_blocking(writing, True)
    c.members[5] = c.launch(c.confmand, *config(c, "unread"), stderr=writing)
    cleanup.callback(c.kill, 5)
    os.close(writing)
    with open(reading, "rb") as log:
        c.wait_ready(5)
        said = log.read()  # A line may follow while the pipe is being emptied.
        equal(c.stop(5), 0, "the exit status")
        require(b"earlier log lines dropped" in said + log.read(), "the loss is not reported")


def test_systemd_is_told_and_accepts_the_unit(c):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(c.path("notify"))
        manager.settimeout(20)
        with started(c, *config(c, "unit"), NOTIFY_SOCKET=manager.getsockname()):
            equal(manager.recv(4096), b"READY=1", "the first word")
        while (state := manager.recv(4096)) != b"STOPPING=1":
            require(state.startswith(b"STATUS="), state)
    if not shutil.which("systemd-analyze"):
        raise Unavailable("systemd-analyze is missing: the unit is not checked")
    unit = (ROOT / "tools/confmand/confmand.service").read_text()
    c.file("confmand.service", unit.replace("/usr/local/bin/confmand", c.confmand))
    said = attempt("systemd-analyze", "verify", c.path("confmand.service"))
    require(said.returncode == 0 and "confmand" not in said.stderr, said.stderr)


def certificate_of_member(c):
    """The one that node 5 shows to a client at the members' port."""
    authority, *own = c.credentials("admin")[1::2]
    context = ssl.create_default_context(cafile=authority)
    context.check_hostname = False
    context.load_cert_chain(*own)
    with context.wrap_socket(socket.create_connection(c.addresses[5].split(":"), timeout=20)) as secure:
        return secure.getpeercert()["serialNumber"]


def test_certificates_and_roles_come_from_the_file_and_sighup_renews(c):
    tls = '[tls]\ncertificate = "certs/member-5.crt"\nkey = "certs/member-5.key"\nca = "certs/ca.crt"\n'
    roles = '[role]\nadmin = ["read:/", "write:/", "administer"]\nreader = "read:/b"\n'
    flags = config(c, "secure", tls + roles)
    if "built without TLS" in run(c, *flags, "--check", code=2).stderr:
        raise Unavailable("confmand is built without TLS: certificates are not checked")
    c.make_certificates("certs", 5, "admin", "reader", cluster="secure")
    run(c, *flags, "--tls-stage", "maybe", code=2, says=["--tls-stage"])
    run(c, *flags, "--cluster", "other", "--check", code=2, says=["'secure'"])
    with started(c, *flags):
        first = certificate_of_member(c)
        if not os.path.exists(c.program):
            raise Unavailable("the command line isn't built: roles are not checked")
        c("put", "/b/x", "1", "--address", c.addresses[5], *c.credentials("admin"))
        for line, code in ("get /b/x", 0), ("put /b/x 2", 5), ("get /c", 5):
            c(*line.split(), "--address", c.addresses[5], *c.credentials("reader"), code=code)
        c.make_certificates("certs", 5, cluster="secure")
        c.members[5].send_signal(signal.SIGHUP)
        c.members[5].wait_for("were reloaded")
        require((second := certificate_of_member(c)) != first, "the old certificate is still shown")
        c.file("certs/member-5.key", "broken")
        c.members[5].send_signal(signal.SIGHUP)
        c.members[5].wait_for("the old certificates stay")
        equal(certificate_of_member(c), second, "the certificate after a failed renewal")

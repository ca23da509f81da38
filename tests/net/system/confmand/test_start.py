"""Cases about running confmand as a service: its file, its log, systemd, certificates."""
import contextlib
import os
import re
import shutil
import signal
import socket
import ssl
import tempfile

from harness import ROOT, Unavailable, attempt, equal, require, unshared
from .api import eventually


def run(*command):
    return attempt(*command, seconds=60)


def saved(c, name, text, encoding="utf-8"):
    return c.path(c.file(name, text.encode(encoding)))


def settings(c, name):
    return (f'id = 5  # this one\nhttp = "127.0.0.1:{c.http[5]}"\ndirectory = "{name}"\ncluster = "{name}"\n'
            f'members.5 = "127.0.0.1:{c.peers[5]}"\n')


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
    with open(os.path.join(ROOT, "include/confman/config.hpp"), encoding="utf-8") as file:
        version = re.search(r'CONFMAN_VERSION_STRING "(.*)"', file.read()).group(1)
    said = run(c.confmand, "--version")
    equal((said.returncode, said.stdout), (0, f"confmand {version}\n"), "--version")


def test_the_help_fits_80_columns(c):
    said = run(c.confmand, "--help")
    require(said.returncode == 0 and "--no-clients" in said.stdout, "--help gives", said.stdout)
    equal([line for line in said.stdout.splitlines() if len(line) > 80], [], "the lines that are too long")


def test_a_file_as_windows_saves_it_works_and_flags_win(c):
    text = "\ufeff# ours\n" + settings(c, "by-file") + "max_value_bytes = 1_000\nread-only = true\n"
    path = saved(c, "windows.toml", text.replace("\n", "\r\n"))
    with started(c, "--read-only=false", "--config", path, "--members", f"5=127.0.0.1:{c.peers[4]}"):
        c.ask(5, "PUT", "/v1/kv/a", b"x" * 1000).expect(201)
        c.ask(5, "PUT", "/v1/kv/a", b"x" * 1001).expect(413)
        members = c.ask(5, "GET", "/v1/members").json()["members"]
        equal(members["5"]["address"], f"127.0.0.1:{c.peers[4]}", "the address of the flag")
    require(os.path.isdir(os.path.join(c.directory, "by-file")), "a relative path begins beside the file")
    check = (c.confmand, "--config", os.path.join(ROOT, "tools/confmand/confmand.toml"), "--check")
    example = run(*check, "--host-name", "10.0.0.2")
    equal((example.returncode, example.stderr), (0, ""), "the example")
    example = run(*check, "--host-name", "desk")
    require(example.returncode == 2 and "--id is missing" in example.stderr, "elsewhere:", example.stderr)


def test_variables_configure_it_but_those_of_an_operators_shell_do_not(c):
    variables = {"CONFMAN_MEMBERS": f"far.invalid,127.0.0.1:{c.peers[5]}", "CONFMAN_CLUSTER": "variables",
                 "CONFMAN_HTTP": f"127.0.0.1:{c.http[5]}", "CONFMAN_AUTO_JOIN": "1",
                 "CONFMAN_DIRECTORY": os.path.join(c.directory, "variables"), "CONFMAN_PORT": "tcp://a:1",
                 "CONFMAN_LOG_LEVLE": "error"}
    said = run("env", *(f"{name}={value}" for name, value in variables.items()), c.confmand, "--check",
               "--time-percent", "100", "--busy-time-percent", "100")
    require(said.returncode == 0 and "node 2: " in said.stderr, "the id of its own entry:", said.stderr)
    require("did you mean CONFMAN_LOG_LEVEL?" in said.stderr and "PORT" not in said.stderr, said.stderr)
    path = saved(c, "shell.toml", settings(c, "shell"))
    with started(c, "--config", path, CONFMAN_CLUSTER="other", CONFMAN_CERT="a.crt", CONFMAN_READ_ONLY="1",
                 CONFMAN_CONFIG=path, CONFMAN_JOIN="no", CONFMAN_TLS_CA=""):
        c.ask(5, "PUT", "/v1/kv/a", b"x").expect(403)
    require("CONFMAN_JOIN is ignored" in c.log_of(5, 100_000), c.log_of(5))
    with open(os.path.join(c.directory, "shell", "cluster"), encoding="utf-8") as record:
        require(record.read().endswith("name shell"), "CONFMAN_CLUSTER has renamed the cluster")


def test_a_write_that_waits_for_a_read_in_vain_gets_503(c):
    slow = ("--election-ms", "6000", "--request-timeout-ms", "500", "--priority", "4=2")
    try:
        for i in (5, 4):
            c.start_with(i, *slow, redirects=False, members=(4, 5), cluster="stalled",
                         directory=f"stalled-{i}")
        c.wait_ready(4, 5)
        eventually(lambda: c.ask(5, "GET", "/v1/status").json()["leader"] == 4, "node 4 leads", 60)
        c.members[4].send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, c.members[4].pid, os.WSTOPPED)
        c.ask(5, "PUT", "/v1/kv/a", b"x", If_Match="*").expect_problem(503, "not_ready")
        c.ask(5, "GET", "/v1/kv/a?consistency=linearizable").expect_problem(504, "timed_out")
    finally:
        c.kill(4)
        c.kill(5)


def test_a_wrong_file_says_where_and_what_to_do(c):
    for more, *words in (("listen = 0.0.0.0:7401", "line 6", "double quotes"),
                         ("max-wtches = 1", "line 6", "--max-wtches", "--help"),
                         ('\nlog-level = "loud"', "line 7", "info, warning or error"),
                         ("id = 6", "line 6", "each name once"), ('join = "yes"', "true or false"),
                         ("election-ms = 0.5", "line 6", "whole number"),
                         ("[priority]\n5 = 1\njoin = true", "line 8", "move it above"),
                         ('[tls]\nca = "ca.crt"', "--tls-certificate"), ('role.a = "read:/"', "needs TLS"),
                         ('plain-clients = ["read"]', "line 6", "read:/PATH"),
                         ("a." * 100_000 + "a = 1", "dots"), ("a." * 3000 + "a = 1", "name is too long"),
                         ("read-only = true\nread_only = false", "twice"), ("check = true", "command line"),
                         ('config = "other.toml"', "command line"), ('"\\u001b[2J" = 1', r"'--\x1b[2J'")):
        said = run(c.confmand, "--config", saved(c, "wrong.toml", settings(c, "never") + more))
        require(said.returncode == 2 and all(w in said.stderr for w in words), more[:80],
                "gives", said.stderr)
    for path, words in ((saved(c, "wide.toml", "id = 5", "utf-16"), "UTF-8"), (c.directory, "directory"),
                        (os.path.join(c.directory, "none.toml"), "No such file")):
        said = run(c.confmand, "--config", path)
        require(said.returncode == 2 and words in said.stderr, path, "gives", said.stderr)
    require(not os.path.exists(os.path.join(c.directory, "never")), "a refused start made its directory")


def test_a_start_that_the_map_refuses_ends_with_2(c):
    require("in use" in c.refused(1, directory="elsewhere"), "a port that is in use")
    said = c.refused(5, members=(5,), directory="data1")
    equal(said.count("belongs to node 1"), 1, f"how often another node's directory is told ({said})")


def test_wrong_flags_are_refused_in_terms_of_flags(c):
    for *flags, words in (("--cluster", "--read-only", "--cluster needs a value"),
                          ("--read-only", "false", "--read-only=false"),
                          ("--readonly", "no flag '--readonly'"),
                          ("--tls-certificate", "", "--tls-key", "", "--tls-ca", "", "is empty"),
                          ("--id", "9", "--id is 9"), ("--listen", "options.self", "'options.self'"),
                          ("--priority", "1", "ID=NUMBER"), ("--election-ms", "600000", "3 to 60000"),
                          ("--http-peers", "1=http://a:1", "without http://"),
                          ("--directory", c.confmand, "is a file"),
                          ("--directory", c.confmand + "/data", "one of its parents is a file"),
                          ("--http", f"127.0.0.1:{c.peers[5]}", "for the other members")):
        said = c.refused(5, *flags, "--check", members=(5,))
        require(words in said and " options." not in said, flags, "gives", said)
    for method, target in (("GET", "/v1/kv/" + "k" * 600), ("DELETE", "/v1/members/9"),
                           ("POST", "/v1/leader?to=9")):
        said = c.ask(c.leader(), method, target)
        require(400 <= said.status < 500 and not re.search(rb"\(\)|options\.", said.body), said.body)


def test_an_empty_restore_is_warned_of(c):
    path = saved(c, "empty.toml", settings(c, "empty"))
    for flag in ("--restore", "--recover-from"):
        said = run(c.confmand, "--config", path, flag, "", "--check")
        require(said.returncode == 0 and f"{flag} is empty" in said.stderr, flag, "gives", said.stderr)


def test_log_lines_have_time_severity_and_kind(c):
    path = saved(c, "log.toml", settings(c, "log"))
    name = "two\nlines \u009b \u202e \u200f \udcff \u00e9"
    with started(c, "--config", path, "--directory", os.path.join(c.directory, name)):
        c.members[5].send_signal(signal.SIGHUP)
        eventually(lambda: "SIGHUP" in c.log_of(5), "SIGHUP is told, and ends nothing")
    line = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z (info|warning|error) ([a-z]+) node 5: \S.*")
    lines = [line.fullmatch(text) for text in c.log_of(5, 100_000).splitlines()]
    require(all(lines), "not every line is an event:", c.log_of(5))
    require({("info", "life"), ("info", "leader")} <= {found.groups() for found in lines}, c.log_of(5))
    escaped = r"two\x0alines \xc2\x9b \xe2\x80\xae \xe2\x80\x8f \xff " + "\u00e9"
    require(escaped in c.log_of(5, 100_000), "what steers a terminal:", c.log_of(5))
    require("no TLS and no roles" not in c.log_of(5), "a warning for loopback")
    # With few files it serves fewer connections, and says so.
    with started(c, "--config", path, "--log-level", "warning", before=("prlimit", "--nofile=512:1024")):
        equal(c.metric(5, "confmand_http_max_connections"), 576, "connections of 1024 files")
    require(" warning bound " in c.log_of(5) and " info " not in c.log_of(5), c.log_of(5))


def test_a_port_beyond_loopback_is_warned_of(c):
    """In a network of its own, which nobody can reach."""
    isolated = unshared("--net")
    command = [c.confmand, "--config", saved(c, "open.toml", settings(c, "open")), "--log-level", "warning",
               "--http", "0.0.0.0:8401", "--listen", "0.0.0.0:7401"]
    c.members[5] = c.launch(*isolated, *command)
    try:
        eventually(lambda: "has no TLS and no roles" in c.log_of(5), "the warning")
    finally:
        c.kill(5)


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
    said = run(*isolated, "bash", "-c", MACHINE + script, "-", tempfile.mkdtemp(dir=c.directory),
               os.path.abspath(c.confmand))
    require(said.returncode == 0, said.stderr[-500:])


def test_a_member_follows_its_name_to_a_new_address(c):
    on_own_machine(c, """
        echo 192.0.2.1 me.test >hosts && mount --bind hosts /etc/hosts
        ip address add 192.0.2.1/32 dev lo
        address=me.test
        start --directory data
        listens 192.0.2.1 7401
        echo 192.0.2.2 me.test >hosts
        ip address add 192.0.2.2/32 dev lo
        ip address del 192.0.2.1/32 dev lo
        await listens 192.0.2.2 7401
        stop""")


def test_a_recovery_copes_with_read_only_and_full_disks(c):
    on_own_machine(c, """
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
        stop""")


def test_a_log_that_nobody_reads_holds_nothing_up(c):
    reading, writing = os.pipe()
    os.set_blocking(reading, False)
    os.set_blocking(writing, False)
    with contextlib.suppress(BlockingIOError):
        while True:
            os.write(writing, b"\n" * 512)
    os.set_blocking(writing, True)
    command = [c.confmand, "--config", saved(c, "unread.toml", settings(c, "unread"))]
    c.members[5] = c.launch(*command, stderr=writing)
    os.close(writing)
    with open(reading, "rb") as log:
        try:
            c.wait_ready(5)
            said = log.read()  # A line may follow while the pipe is being emptied.
            equal(c.stop(5), 0, "the exit status")
            require(b"earlier log lines dropped" in said + log.read(), "the loss is not reported")
        finally:
            c.kill(5)


def test_systemd_is_told_and_accepts_the_unit(c):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(os.path.join(c.directory, "notify"))
        manager.settimeout(20)
        path = saved(c, "unit.toml", settings(c, "unit"))
        with started(c, "--config", path, NOTIFY_SOCKET=manager.getsockname()):
            equal(manager.recv(4096), b"READY=1", "the first word")
        while (state := manager.recv(4096)) != b"STOPPING=1":
            require(state.startswith(b"STATUS="), state)
    if not shutil.which("systemd-analyze"):
        raise Unavailable("systemd-analyze is missing: the unit is not checked")
    with open(os.path.join(ROOT, "tools/confmand/confmand.service"), encoding="utf-8") as file:
        unit = file.read().replace("/usr/local/bin/confmand", os.path.abspath(c.confmand))
    said = run("systemd-analyze", "verify", saved(c, "confmand.service", unit))
    require(said.returncode == 0 and "confmand" not in said.stderr, said.stderr)


def certificate_of_member(c, folder):
    """The one that node 5 shows to a client at the members' port."""
    context = ssl.create_default_context(cafile=os.path.join(folder, "ca.crt"))
    context.check_hostname = False
    context.load_cert_chain(*(os.path.join(folder, "client-admin." + end) for end in ("crt", "key")))
    with context.wrap_socket(socket.create_connection(("127.0.0.1", c.peers[5]), timeout=20)) as secure:
        return secure.getpeercert()["serialNumber"]


def check_roles(c, folder):
    program = c.program
    if not os.path.exists(program):
        raise Unavailable("the command line isn't built: roles are not checked")

    def status_of(role, *words):
        files = [os.path.join(folder, n) for n in (f"client-{role}.crt", f"client-{role}.key", "ca.crt")]
        return run(program, "--address", f"127.0.0.1:{c.peers[5]}", "--cert", files[0], "--key", files[1],
                   "--ca", files[2], *words).returncode
    return equal([status_of("admin", "put", "/b/x", "1"), status_of("reader", "get", "/b/x"),
                  status_of("reader", "put", "/b/x", "2"), status_of("reader", "get", "/c")], [0, 0, 5, 5],
                 "what the roles allow")


def test_certificates_and_roles_come_from_the_file_and_sighup_renews(c):
    folder = os.path.join(c.directory, "certificates")
    make = [os.path.join(ROOT, "tools/make-certificates.sh"), folder, "secure", "5"]
    path = saved(c, "tls.toml", settings(c, "secure") + '[tls]\ncertificate = "certificates/member-5.crt"\n'
                 'key = "certificates/member-5.key"\nca = "certificates/ca.crt"\n[role]\n'
                 'admin = ["read:/", "write:/", "administer"]\nreader = "read:/b"\n')
    said = run(c.confmand, "--config", path, "--check")
    equal(said.returncode, 2, "the exit status without certificates")
    if "built without TLS" in said.stderr:
        raise Unavailable("confmand is built without TLS: certificates are not checked")
    equal(run(*make, "admin", "reader").returncode, 0, "making certificates")
    require("--tls-stage" in run(c.confmand, "--config", path, "--tls-stage", "maybe").stderr, "a bad stage")
    said = run(c.confmand, "--config", path, "--cluster", "other", "--check")
    require(said.returncode == 2 and "'secure'" in said.stderr, "another cluster's certificate:", said.stderr)
    with started(c, "--config", path):
        first = certificate_of_member(c, folder)
        check_roles(c, folder)
        equal(run(*make).returncode, 0, "renewing")
        c.members[5].send_signal(signal.SIGHUP)
        eventually(lambda: "were reloaded" in c.log_of(5), "SIGHUP renews")
        second = certificate_of_member(c, folder)
        require(second != first, "the old certificate is still shown")
        saved(c, "certificates/member-5.key", "broken")
        c.members[5].send_signal(signal.SIGHUP)
        eventually(lambda: "the old certificates stay" in c.log_of(5), "a broken key is told")
        equal(certificate_of_member(c, folder), second, "the certificate after a failed renewal")

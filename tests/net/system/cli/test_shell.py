"""Help, mistakes, and completion in real shells."""
import http.server
import os
import socket
import threading

import pytest
from harness import equal, require

COMMANDS = ("get put erase ls tree watch history diff rollback import export txn lock unlock announce leases "
            "status members leader backup check completion settings fleet rollout upgrade hosts sync").split()

# What is typed before the tab, and the words that the line has after it.
COMPLETIONS = (("rollb", "rollback"), ("members prom", "members|promote"),
               ("put --if-r", "put|--if-revision"),
               ("export --format to", "export|--format|toml"), ("get /sh\tti", "get|/shop/timeout"),
               ("get /shop/tw", "get|/shop/two words"), ("get /shop/host:8", "get|/shop/host:80"),
               ("get /shop/ev", "get|/shop/evil$(touch ran);'\""), ("leader a", "leader|any"),
               ("leases /shop/ti", "leases|/shop/timeout"), ("unlock /l --fe", "unlock|/l|--fence"),
               ("hosts can-s", "hosts|can-stop"), ("ls --space c", "ls|--space|config"),
               ("import unique", "import|unique-name.yaml"),
               ("sync /sh\t unique", "sync|/shop/|unique-name.yaml"))


def test_help_and_version(c):
    c("--help").prints(*(f"\n  {name} " for name in COMMANDS), "Exit codes")
    c("members", "add", "-h").prints("Examples:\n  confman members add", "--learner")
    c("--version").prints("confman 0.")
    equal(c(code=2).says("Usage").out, "")


def test_mistakes(c):
    c("stauts", code=2).says("Did you mean `status`?")
    c("ls", "--recursiv", code=2).says("Did you mean --recursive?")
    c("get", "billing/rate", code=2).says("did you mean /billing/rate?")
    c("import", "/billing/", "app.yaml", code=2).says("Usage: confman import FILE [DIRECTORY]")
    c("export", "app.yaml", code=2).says("--output app.yaml")
    c("export", "/billing/", "app.yaml", code=2).says("put --output before")
    c("sync", "/billing/", "app.yaml", "--once", "--", "", code=2).says("the command after -- is empty")
    c("put", "/rate=5", code=2).says("put KEY VALUE")
    c("status", "-a", "http://" + c.addresses[1], code=2).says("HTTP")
    c("completion", "tcsh", code=2).says("bash, zsh and fish")

    def refuse(connection, *_):
        connection.recv(4096)
        connection.sendall(b"HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\n\r\n")
    with http.server.HTTPServer(("127.0.0.1", 0), refuse) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        for words in (["status"], ["get", "/a"]):
            c(*words, "-a", f"127.0.0.1:{server.server_port}", code=2).says("HTTP port")
        server.shutdown()


def test_flags_win_over_variables(c):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        nowhere = {"CONFMAN_ADDRESS": f"127.0.0.1:{closed.getsockname()[1]}"}
        c("ls", "--timeout", "1s", environment=nowhere, code=3).says(nowhere["CONFMAN_ADDRESS"])
        c("-a", c.addresses[2], "ls", environment=nowhere)


def test_completion_gives_up(c):
    """Without its own limit it would wait for the hour that the flag allows."""
    with socket.create_server(("127.0.0.1", 0)) as mute:
        offered = c("__complete", "get", "--timeout", "1h", "-a", f"127.0.0.1:{mute.getsockname()[1]}", "/")
        equal((offered.out.removeprefix("words\n"), offered.err), ("", ""))


@pytest.mark.parametrize("shell", (["bash", "--norc", "--noprofile"], ["zsh", "-f"], ["fish", "--no-config"]),
                         ids=lambda words: words[0])
def test_completion_in_a_shell(c, shell):
    c("txn", stdin='put /shop/timeout 1\nput "/shop/two words" 2\nput /shop/host:80 3\n'
                   'put "/shop/evil$(touch ran);\'\\"" 4\n')
    c.file("unique-name.yaml", "")
    # On a busy machine the second may pass before the member answers, so this program asks again.
    c.file("bin/confman", f'#!/bin/sh\n[ "$1" = __complete ] || {{ IFS="|"; echo "<$*>"; exit; }}\n'
                          f'for i in $(seq 30); do {c.program} "$@" | grep "" && exit; done\n')
    os.chmod(c.path("bin/confman"), 0o755)
    c.file(f"completion.{shell[0]}", c("completion", shell[0]).data)
    typing = c.terminal(f"PATH={c.path('bin')}:{c.environment['PATH']}", *shell, program="env")
    if shell[0] == "zsh":
        typing.type("autoload -U compinit; compinit -u -D\n")
    typing.type(f"source ./completion.{shell[0]}\n")
    for typed, words in COMPLETIONS:
        typing.type(f"confman {typed}\t\n").expect(f"<{words}>")
    typing.type("exit\n").end()
    require(not os.path.exists(c.path("ran")), "the shell has run a part of a key")


def test_small_files_cannot_expand_without_limit(c):
    def tenfold(first, levels):
        lines = (f"a{i + 1}: &a{i + 1} [{f'*a{i},' * 10}]\n" for i in range(levels))
        return f"a0: &a0 {first}\n" + "".join(lines)

    for text, cause in ((tenfold("x" * 1000, 5), "bytes of text"), (tenfold("x", 6), "list items")):
        said = c("import", c.file("aliases.yaml", text), "/x/", "-n", code=2)
        said.says("aliases.yaml:", cause, "use fewer aliases or split the file")
        require("the option" not in said.err, said.err)
    # The command line takes more than the library's default of 100,000 values.
    c("import", c.file("aliases.yaml", tenfold("x", 5)), "/x/", "-n").prints("/x/a5")

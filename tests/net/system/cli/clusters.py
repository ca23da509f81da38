"""Clusters of confman_cli_host, and the commands that run in the background against them."""

import contextlib
import json
import os

import harness
from harness import PATIENCE, equal, eventually, next_line, require, until

OWNER = (12345, 54321) if os.getuid() == 0 else (os.getuid(), os.getgid())  # Only root can give a file away.
CONTROL, CHANGE_HOSTS = 31, 35  # These are indices in request_body.


class CliCluster(harness.HostCluster):
    def alone(self, name, **options):
        """Starts a new cluster of one member, and waits until it is healthy."""
        return self.another(name, [1], **options).start().wait_healthy("disk,spare")

    @contextlib.contextmanager
    def behind_proxy(self, name, on_upload, **options):
        """Yields a new cluster of one member that is not started yet, and the member's direct address.

        The proxy calls on_upload() with the bytes that a client sends, before it forwards them.
        """
        direct = harness.free_address()
        one = self.another(name, [1], listen=direct, **options)
        with harness.Proxy(direct, on_upload=on_upload) as via, one:
            one.addresses[1] = one.environment["CONFMAN_ADDRESS"] = via.address
            yield one, direct

    def require_tls(self):
        if "without TLS" in self("--version").out:
            raise harness.Unavailable("the command line is built without TLS")

    def variables_of(self, role, folder="certs"):
        """Returns the environment variables that replace the flags of credentials()."""
        paths = self.credentials(role, folder)[1::2]
        return dict(zip(("CONFMAN_CA", "CONFMAN_CERT", "CONFMAN_KEY"), paths, strict=True))

    def secure_member(self, *roles, folder="certs", **options):
        """Starts a new cluster of one member with TLS. Its commands act in the first role by default."""
        self.require_tls()
        self.make_certificates(folder, 1, *roles)
        secure = self.another("secure", [1], certificates=self.path(folder), **options)
        secure.environment |= self.variables_of(roles[0].replace("/", "-"), folder)
        return secure.start()

    def wait_for_leader(self):
        return eventually(lambda: self("leader", code=None).code == 0 and self, "a leader")

    def problems(self, check, timeout="30s"):
        found = self("check", "--json", "--timeout", timeout, code=None).json()["checks"]
        return " ".join(f["text"] for f in found if f["check"] == check and f["result"] == "problem")

    def until_it_prints(self, words, *parts, code=0):
        """Repeats a command that changes nothing until it prints all parts. Each run must end with `code`."""
        return until(lambda: self(*words, code=code), lambda outcome: outcome.prints(*parts))

    def until_it_says(self, words, *parts, code):
        """The same for standard error. A short --timeout may expire before any member has answered."""
        return until(lambda: self(*words, code=code), lambda outcome: outcome.says(*parts))

    def begin(self, text, *words):
        """Starts a command, and waits for its first message, which must contain `text`."""
        process = self.spawn(*words)
        require(text in (line := next_line(process.stderr)), words, "begins with", line)
        return process


def read_until(stream, text):
    said = ""
    while text not in (line := next_line(stream)):
        require(line, "the command has ended without", repr(text), "after", said)
        said += line


def ends(process, code, *parts):
    said = process.communicate(timeout=PATIENCE)[1].decode()
    require(process.returncode == code and all(part in said for part in parts), process.returncode, said)


def changes_of(watch):
    """Returns the remaining changes of a watch with --json and --count."""
    lines = watch.communicate(timeout=PATIENCE)[0].splitlines()
    equal(watch.returncode, 0)
    return [json.loads(line) for line in lines]


@contextlib.contextmanager
def closed_pipe():
    """Yields the writing end of a pipe whose reader has gone."""
    reader, writer = os.pipe()
    os.close(reader)
    with open(writer, "wb"):
        yield writer


def has_request(frames, kind):
    """A ping may arrive in the same read as the request."""
    while frames:
        if frames[4:5] + frames[17:18] == bytes([4, kind]):
            return True
        frames = frames[9 + int.from_bytes(frames[:4], "little") :]
    return False

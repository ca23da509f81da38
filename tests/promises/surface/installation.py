"""Describes the installed confman under test, and compiles against it."""

import functools
import os
import shlex
import subprocess

from facts import CannotObserve

PACKAGES = ("confman-tls", "confman-files", "confman")
COMPILE_SECONDS = 900


class Installation:
    def __init__(self, prefix, confmand, checkout):
        self.prefix, self.confmand, self.checkout = prefix, confmand, checkout
        self.compiler = shlex.split(os.environ.get("CXX") or "c++")
        folders = [str(file.parent) for file in prefix.glob("**/pkgconfig/confman.pc")]
        folders += filter(None, [os.environ.get("PKG_CONFIG_PATH")])
        self.environment = {k: v for k, v in os.environ.items() if not k.startswith(("CONFMAN_", "NOTIFY_"))}
        self.environment.update(LC_ALL="C", PKG_CONFIG_PATH=os.pathsep.join(folders))

    def run(self, *command, text=""):
        return subprocess.run(
            command,
            input=text,
            env=self.environment,
            capture_output=True,
            check=False,
            encoding="utf-8",
            errors="replace",
            timeout=COMPILE_SECONDS,
        )

    def pkg_config(self, *flags):
        done = self.run("pkg-config", *flags, *PACKAGES)
        if done.returncode:
            raise CannotObserve("pkg-config fails. Install confman with TLS and files.\n" + done.stderr)
        return shlex.split(done.stdout)

    @functools.cached_property
    def flags(self):
        is_clang = "clang" in self.run(*self.compiler, "--version").stdout
        all_errors = "-ferror-limit=0" if is_clang else "-fmax-errors=0"
        return ["-std=c++20", "-w", all_errors, *self.pkg_config("--cflags")]

    def compile(self, source, *flags):
        return self.run(*self.compiler, *self.flags, "-xc++", "-", "-xnone", *flags, text=source)


def includes(headers):
    return "".join(f"#include <{header}>\n" for header in headers)

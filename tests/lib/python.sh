#!/usr/bin/env bash
# Runs Python with a dependency group of pyproject.toml. The first run installs that group into build/python.
#
#   tests/lib/python.sh test -m pytest --version
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
group=${1:?usage: tests/lib/python.sh GROUP [ARGUMENT...]}
environment=$root/build/python

install_group() {
  local wanted
  read -r wanted <.python-version
  if ! "$environment/bin/python" -V 2>/dev/null | grep -qF "Python $wanted."; then
    if ! "python$wanted" -m venv --clear "$environment"; then
      echo "error: the tests need Python $wanted with its module venv. Add python$wanted to PATH." >&2
      return 1
    fi
  fi
  if cmp -s pyproject.toml "$environment/$group.installed"; then return 0; fi
  if ! "$environment/bin/python" -m pip install -q --disable-pip-version-check --group "$group" >&2; then
    echo "error: pip could not install the group '$group' of pyproject.toml. Check its package index." >&2
    return 1
  fi
  cp pyproject.toml "$environment/$group.installed"
}

mkdir -p "$root/build"
(cd "$root" && flock 9 && install_group) 9>"$environment.lock" # Tests run side by side.
PYTHONDONTWRITEBYTECODE=1 exec "$environment/bin/python" "${@:2}"

# shellcheck shell=bash
# Prepares a user's folder outside the checkout, so that a build there cannot find the checkout's files.
# Source this file in the root of the repository. The folder is $work, and is removed when the script ends.

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# copy_programs FOLDER: writes the README's program as billing.cpp, and the C example as follow.c.
copy_programs() {
  mkdir -p "$1"
  awk '/^```cpp$/ { inside = 1; next } inside && /^```$/ { exit } inside' README.md >"$1/billing.cpp"
  cp examples/c/follow.c "$1"
}

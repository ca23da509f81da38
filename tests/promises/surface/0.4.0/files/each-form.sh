#!/usr/bin/env bash
# each-form.sh node|client NAME=VALUE...: gives the options to ./options as flags, as variables and in a file.
# It prints the result, and fails unless the three forms have the same one.
set -euo pipefail
flags=() variables=()
: > each-form.toml
for option in "${@:2}"; do
  name=${option%%=*} value=${option#*=}
  flags+=("--confman-$option")
  variables+=("CONFMAN_$(tr a-z- A-Z_ <<< "$name")=$value")
  [[ $value =~ ^([0-9]+|true|false)$ ]] || value="\"$value\""
  echo "$name = $value" >> each-form.toml
done
unset CONFMAN_ADDRESS CONFMAN_TIMEOUT
{
  ./options "$1" "${flags[@]}" > by-flags
  env "${variables[@]}" ./options "$1" | diff by-flags -
  ./options "$1" --confman-config each-form.toml | diff by-flags -
  CONFMAN_CONFIG=each-form.toml ./options "$1" | diff by-flags -
} >&2
sed "s|$PWD/||" by-flags

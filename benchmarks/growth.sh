#!/usr/bin/env bash
# Measures a cluster while one thing grows, prints the numbers, and draws docs/evaluate/growth-NAME.svg.
#
#   benchmarks/growth.sh [--rounds N] [--seconds S] [--most N] [--directory DIR] [--output DIR] [NAME...]
#
# The names are keys, values, members, watches and clients; by default all, in 3 rounds of 0.4 s for each
# point. That takes about three minutes and 6 GB of memory. --most leaves out the points beyond N.
# Exit code 1: an operation failed.
set -euo pipefail
cd "$(dirname "$0")/.."
source benchmarks/common.sh

declare -A axis=([keys]=keys [values]='bytes a value' [members]=members [watches]=watches [clients]=clients)
declare -A heading=(
  [keys]='Keys: three members, values of 32 bytes, scattered access'
  [values]='Size of values: three members, blocking writers'
  [members]='Members: all on one machine and one disk, values of 256 bytes'
  [watches]='Watches on the leader: three members, 64 writes in flight'
  [clients]='Writing clients: three members, values of 256 bytes'
)
options=(--rounds 3)
seconds=0.4
output=docs/evaluate
names=()
while [ $# -gt 0 ]; do
  case "$1" in
    --rounds | --most) options+=("$1" "${2:?$1 takes a number}") && shift ;;
    --seconds) seconds=${2:?--seconds takes a number} && shift ;;
    --directory) directory=${2:?--directory takes a path} && shift ;;
    --output) output=${2:?--output takes a path} && shift ;;
    keys | values | members | watches | clients) names+=("$1") ;;
    *) usage ;;
  esac
  shift
done
if [ "${#names[@]}" -eq 0 ]; then names=(keys values members watches clients); fi

install_missing gnuplot-nox=gnuplot
build confman_cluster_bench
begin
mkdir -p "$output"
status=0
for name in "${names[@]}"; do
  echo "== ${heading[$name]}"
  bench cluster "$data" "$seconds" "${options[@]}" "grow_$name" | tee "$data/said" || status=$?
  grep '^"' "$data/said" >"$data/table" || continue
  curves=$(awk -F '"' '!seen[$2]++ { printf "\"%s\" ", $2 }' "$data/table")
  # Gnuplot writes many empty groups, which only make the file larger.
  gnuplot -c benchmarks/growth.gnuplot "$data/table" "$curves" "${axis[$name]}" "${heading[$name]}" |
    sed -Ez 's/\t+/ /g; s/<g [^>]*>\s*<\/g>//g; s/\s*\n\s*/\n/g' >"$output/growth-$name.svg"
done
exit "$status"

#!/usr/bin/env bash
# Measures confman and its peers with the delays of real networks and disks. README.md has the method.
#
#   benchmarks/deployments.sh [--quick] [--rounds N] [--seconds S] [--peer NAME=PROGRAM]... [--directory DIR]
#                             [PART...]
#
# The parts are peers, failover, lan, wan, slow_disk, transfers, catch_up, stability and footprint.
# All run by default.
# 7 rounds of 1 s for each load; --quick: 3 of 0.3 s. PROGRAM is absolute, or relative to the repository.
# All parts but peers, failover and footprint need user namespaces and /dev/net/tun.
# Exit code 1: an operation failed. Exit code 2: a part could not run. A short goal changes no exit code.
set -euo pipefail
cd "$(dirname "$0")/.."
source benchmarks/common.sh

rounds=7
seconds=1
peers=()
parts=()
while [ $# -gt 0 ]; do
  case "$1" in
    --quick) rounds=3 seconds=0.3 ;;
    --rounds) rounds=${2:?--rounds takes a number} && shift ;;
    --seconds) seconds=${2:?--seconds takes a number} && shift ;;
    --peer) peers+=(--peer "${2:?--peer takes NAME=PROGRAM}") && shift ;;
    --directory) directory=${2:?--directory takes a path} && shift ;;
    peers | failover | lan | wan | slow_disk | transfers | catch_up | stability | footprint) parts+=("$1") ;;
    *) usage ;;
  esac
  shift
done
if [ "${#parts[@]}" -eq 0 ]; then
  parts=(peers failover lan wan slow_disk transfers catch_up stability footprint)
fi

install_missing iproute2=ip
build confman_cluster_bench confman_small_member
begin
status=0
# Each part is a process, so that the others still run if it fails.
for part in "${parts[@]}"; do
  echo "== $part"
  bench cluster "$data" "$seconds" --rounds "$rounds" "${peers[@]}" --small "$programs/confman_small_member" \
    "$part" || status=$?
done
exit "$status"

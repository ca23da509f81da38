#!/usr/bin/env bash
# Runs the benchmarks of clients, deployments and safe changes at a small size, to check that they work. Their
# timings mean nothing here.
#
#   benchmarks/smoke.sh
#
# It takes about four minutes, and installs etcd and Go if they are missing.
set -euo pipefail
cd "$(dirname "$0")/.."
source benchmarks/common.sh

if [ $# -gt 0 ]; then usage; fi
build confman_{aged,cluster,clients,holders,changes,waits}_bench
begin
benchmarks/against_etcd.sh --clients --rounds 1 --seconds 0.2 --directory "$data"
benchmarks/deployments.sh --rounds 1 --seconds 0.1 --directory "$data"
benchmarks/deployments.sh --rounds 1 --seconds 0.1 --directory "$data" \
  --peer "itself=$programs/confman_cluster_bench" peers lan
benchmarks/code_size.sh --no-header-only
bench aged "$data" 1000
bench clients "$data" 0.2 1 20 writes spread_writes reads connect_storm
bench holders "$data" idle 20 1
bench holders "$data" faults 20 2
bench changes "$data" writes 1 0.05
bench changes "$data" wait 20 1
bench waits "$data" 10000 1

echo "== control: the clients break the rules, and the benchmark must notice"
status=0
bench holders "$data" control >"$data/control" || status=$?
cat "$data/control"
if [ "$status" -ne 1 ] || [ "$(grep -cE '^(lost leases|overlaps).*NOT KEPT' "$data/control")" -ne 3 ]; then
  echo "error: the control run did not report both kinds of lost leases and an overlap" >&2
  exit 1
fi

#!/usr/bin/env bash
# Measures this build against the limits of this machine and against etcd, in one run. Each goal has a line:
#
#   goal NAME MEDIAN LIMIT ok|short|unmeasured  [LOWEST..HIGHEST]
#
#   benchmarks/run.sh [--quick] [--goals] [--no-etcd] [--state] [--soak] [--peer NAME=PROGRAM]...
#                     [--directory DIR]
#
# --quick runs fewer and shorter rounds, with 500 and 3,000 lease holders instead of 1,000 and 10,000.
# --goals measures only speed and footprint. It omits history, leases, TLS, floods, readers and safe changes.
# --peer measures another system beside confman: see deployments.sh.
# --no-etcd leaves out against_etcd.sh, which installs etcd and needs Go.
# --state adds 1 GiB of state in each of three processes: 8 GiB of memory, 10 GiB of disk, two minutes.
# --soak adds ten minutes each of full load, mixed load and large values; with --quick a minute each.
# The data directory must be on the disk that is to be measured, not on a tmpfs; by default build/bench.
# Exit code 1: a bound is not kept. A short goal changes no exit code.
set -euo pipefail
cd "$(dirname "$0")/.."
source benchmarks/common.sh

rounds=(1 --rounds 11)
in_turn=(2 5)
live_seconds=10
partition_rounds=(2 3)
soak_seconds=600
quick=()
peers=()
others=1
etcd=1
state=
soak=
while [ $# -gt 0 ]; do
  case "$1" in
    --quick)
      rounds=(0.4 --rounds 5)
      in_turn=(0.5 3)
      live_seconds=3
      partition_rounds=(0.5 3)
      soak_seconds=60
      quick=(--quick)
      ;;
    --goals) others= ;;
    --no-etcd) etcd= ;;
    --state) state=1 ;;
    --soak) soak=1 ;;
    --peer) peers+=(--peer "${2:?--peer takes NAME=PROGRAM}") && shift ;;
    --directory)
      directory=${2:?--directory takes a path}
      shift
      ;;
    *) usage ;;
  esac
  shift
done

targets=(confman_{cluster,read,setting,parts,partitions}_bench)
if [ -n "$others" ]; then
  targets+=(confman_{aged,history,node,live,tls,clients,holders,readers,changes,waits}_bench)
fi
build "${targets[@]}" ${state:+confman_state_bench} ${soak:+confman_soak_bench}
begin
status=0
bench cluster "$data" "${rounds[@]}" || status=$?
if [ -n "$etcd" ]; then benchmarks/against_etcd.sh "${quick[@]}" --directory "$data" || status=$?; fi
benchmarks/deployments.sh "${quick[@]}" "${peers[@]}" --directory "$data" || status=$?
bench partitions "$data/partitions" "${partition_rounds[@]}" || status=$?
benchmarks/code_size.sh || status=$?
bench read "${quick[@]}" || status=$?
bench setting || status=$?
bench parts "$data" "${quick[@]}" || status=$?
if [ -n "$others" ]; then
  bench aged "$data" || status=$?
  bench history "${quick[@]}" || status=$?
  bench node "$data/node" 1000000 || status=$?
  bench live "$data/live" "$live_seconds" ${etcd:+benchmarks/etcd_leases.py} || status=$?
  bench tls "$data/tls" "${in_turn[@]}" || status=$?
  bench clients "$data/clients" "${in_turn[@]}" || status=$?
  bench holders "$data" faults ${quick:+500} || status=$?
  bench holders "$data" idle ${quick:+3000} || status=$?
  bench readers || status=$?
  bench changes "$data" writes ${quick:+4} || status=$?
  bench changes "$data" wait || status=$?
  if [ -n "$etcd" ]; then install_missing etcd-client=etcdctl; fi
  bench waits "$data/waits" 1000000 "${in_turn[1]}" ${etcd:+benchmarks/etcd_members.py} || status=$?
  benchmarks/compile_times.sh || status=$?
fi
if [ -n "$state" ]; then bench state "$data/state" || status=$?; fi
if [ -n "$soak" ]; then bench soak "$data/soak" "$soak_seconds" || status=$?; fi
exit "$status"

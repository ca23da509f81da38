#!/usr/bin/env bash
# Runs the same loads on confman and on Debian's etcd in turn: three members each, on 127.0.0.1 and one disk.
#
#   benchmarks/against_etcd.sh [--quick] [--clients] [--rounds N] [--seconds S] [--directory DIR]
#
# 11 rounds of 1 s for each load; --quick: 5 of 0.4 s, about 3 min. The data lies in build/bench by default.
# --clients runs only the loads in which both systems have network clients.
# Needs Go 1.27, and installs etcd-server and etcd's Go sources. Where Debian starts etcd as a service
# then, that one isn't used. Exit code 1: an operation failed. A short goal changes no exit code.
set -euo pipefail
cd "$(dirname "$0")/.."
source benchmarks/common.sh

rounds=11
seconds=1
parts=(etcd_small etcd_large etcd_clients failover)
while [ $# -gt 0 ]; do
  case "$1" in
    --quick) rounds=5 seconds=0.4 ;;
    --clients) parts=(etcd_clients) ;;
    --rounds) rounds=${2:?--rounds takes a number} && shift ;;
    --seconds) seconds=${2:?--seconds takes a number} && shift ;;
    --directory) directory=${2:?--directory takes a path} && shift ;;
    *) usage ;;
  esac
  shift
done

sources=/usr/share/gocode
install_missing etcd-server=etcd "golang-etcd-server-dev=$sources/src/go.etcd.io/etcd"
build confman_cluster_bench
# Without modules Go takes Debian's sources, and downloads nothing.
GO111MODULE=off GOFLAGS='' GOPATH=$sources CGO_ENABLED=0 \
  go build -o "$programs/etcd_client" benchmarks/etcd_client.go
begin
etcd --version | sed -n 1p
bench cluster "$data" "$seconds" --rounds "$rounds" \
  --etcd benchmarks/etcd_members.py "$programs/etcd_client" "${parts[@]}"

# shellcheck shell=bash
# These functions prepare the clusters that the manual's transcripts show. test_transcripts.py loads this file
# into each page's shell, limits the time of each call, and ends the processes.

loopback=${CONFMAN_ADDRESS%:*}
three=("$loopback":740{1,2,3})
servers=()

compile() {  # source program
  local -a flags
  read -ra flags <<<"$(pkg-config --cflags --libs confman-node)"
  g++ -std=c++20 "$1" -o "$2" "${flags[@]}"
}

compile_host() { compile "$(dirname "${BASH_SOURCE[0]}")/host.cpp" host; }

await() {  # pattern command...
  until "${@:2}" 2>&1 | grep -q "$1"; do sleep 0.1; done
}

await_processes() { await "\"live\":$1" confman fleet --json; }

start_members() {
  export CONFMAN_ADDRESS=${three[0]},${three[1]},${three[2]} CONFMAN_ACTOR=ann@db1
  for id in 1 2 3; do
    ./billing --confman-members "$CONFMAN_ADDRESS" --confman-id $id --confman-directory member$id \
      --confman-election-ms 1000 --confman-priority 1=2 >member$id.log 2>&1 &
    servers[id]=$!
  done
  await_processes 3
}

hold_leases() {
  confman announce /services/a/7 10.0.0.7:8080 >>leases.log 2>&1 &
  await ephemeral confman leases
  confman lock /locks/nightly -- sleep 600 >>leases.log 2>&1 &
  await holder confman leases
  CONFMAN_ACTOR=bob@db2 confman lock /locks/nightly -- true >>leases.log 2>&1 &
  await waiter confman leases
}

kill_server() {
  kill -KILL "${servers[$1]}"
  wait "${servers[$1]}" || true
}

replace_members_with_hosts() {
  jobs -pr | xargs kill -KILL
  wait
  for id in 1 2 3; do
    ./host $id "${three[@]}" >host$id.log 2>&1 &
    servers[id]=$!
  done
  confman check --wait 1m --skip disk
}

# The writes repeat, because a watch shows only those that follow its start.
keep_writing() {  # key value
  while sleep 0.5; do confman put "$1" "$2"; done >>writes.log 2>&1 &
}

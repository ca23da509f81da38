# shellcheck shell=bash disable=SC2154  # demo.sh and demo_helpers.sh set the variables
# The first part of demo.sh: three processes of server.cpp, which are changed with the command line.

servers=()  # The process ids, by member id. The output of each is in $work/node-serverID.log.
addresses=

confman() { CONFMAN_ADDRESS=$addresses CONFMAN_CLUSTER=$cluster "$built/tools/confman/confman" "$@"; }

# Prints a command of the command line and its output, and fails unless it exits with STATUS.
show() {  # STATUS ARGUMENT...
  local status=0
  echo "\$ confman ${*:2}"
  confman "${@:2}" 2>&1 | sed 's/^/   /' || status=$?
  [ "$status" -eq "$1" ]
}

start_server() {  # id
  "${tied[@]}" "$bin/demo_server" --confman-members "$addresses" --confman-id "$1" \
    --confman-directory "$work/servers/$1" --confman-cluster "$cluster" --confman-host-name "billing-$1" \
    "${timing[@]/#--/--confman-}" </dev/null >"$work/node-server$1.log" 2>&1 &
  servers[$1]=$!
  helpers+=($!)
}

find_leader() { leading=$(confman status | awk '$3 == "leader" { print $1 }') && [ -n "$leading" ]; }

has_three_servers() { confman fleet 2>/dev/null | grep '^3 processes' >/dev/null; }

start_servers() {
  local id
  addresses=$("$bin/confman_load" ports --count 3 | xargs printf '127.0.0.1:%s\n' | paste -sd,)
  cluster=demo-$$-$RANDOM
  for id in 1 2 3; do start_server "$id"; done
  servers_use workers 4
  wait_until has_three_servers
  wait_until find_leader
  echo "server $leading leads"
}

last_printed() { grep -x "[0-9]* $2" "$work/node-server$1.log" | tail -n 1; }  # id unit
has_printed() { [ "$(last_printed "$1" "$2")" = "$3 $2" ]; }                    # id unit value

servers_use() {  # unit value
  local id
  for id in 1 2 3; do
    wait_until has_printed "$id" "$1" "$2"
    echo "server $id uses $(last_printed "$id" "$1")"
  done
}

change_a_setting() {
  show 0 put /billing/workers 16 --wait
  servers_use workers 16
}

refuse_a_value() {
  show 1 put /billing/workers 5oo
  echo "the stored value is still $(confman get /billing/workers)" | grep 'still 16$'
}

roll_back_a_harmful_value() {
  local canaries
  show 1 put /billing/pool 64 --stages 1,100% --bake 10s
  canaries=$(grep -lx '64 connections' "$work"/node-server*.log | wc -l)
  echo "the value reached $canaries of 3 servers"
  [ "$canaries" -eq 1 ]
  servers_use connections 8
}

# Writes one key after another until $work/stop exists, and prints those that were acknowledged.
write_keys() {
  local n
  for ((n = 1; n <= 10000; ++n)); do
    if [ -e "$work/stop" ] || ! kill -0 $$ 2>/dev/null; then return; fi
    if confman put "/orders/$n" paid >/dev/null 2>&1; then echo "/orders/$n"; fi
  done
}

has_acknowledged() { [ "$(wc -l <"$work/acknowledged")" -ge "$1" ]; }  # count

kill_the_leading_server() {
  local victim writer before lost
  : >"$work/acknowledged"
  write_keys >>"$work/acknowledged" &
  writer=$!
  helpers+=("$writer")
  wait_until has_acknowledged 20
  wait_until find_leader
  victim=$leading
  kill -9 "${servers[$victim]}"
  wait "${servers[$victim]}" 2>/dev/null || true
  before=$(wc -l <"$work/acknowledged")
  echo "killed server $victim, the leader, with kill -9 after $before acknowledged writes"
  wait_until has_acknowledged $((before + 20))
  touch "$work/stop"
  wait "$writer"
  confman ls --recursive /orders/ >"$work/stored"
  lost=$(grep -cvxFf "$work/stored" "$work/acknowledged" || true)
  wait_until find_leader
  echo "server $leading leads now"
  echo "$lost of $(wc -l <"$work/acknowledged") acknowledged writes are lost"
  [ "$lost" -eq 0 ]
  show 0 put /billing/workers 32
  echo "starting server $victim again on its directory"
  start_server "$victim"
  servers_use workers 32
}

show_embedded_servers() {
  local pid
  say "three servers that embed confman (examples/cluster/server.cpp)"
  start_servers
  say "a live change"
  change_a_setting
  say "a value that the servers cannot read is refused"
  refuse_a_value
  say "a valid but harmful value is rolled back"
  roll_back_a_harmful_value
  say "the leader is killed, and nothing is lost"
  kill_the_leading_server
  for pid in "${servers[@]}"; do end_process "$pid"; done
  helpers=()
  rm -r "$work"/node-server*.log "$work/servers"
}

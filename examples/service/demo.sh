#!/usr/bin/env bash
# A day in the life of a small service of three processes: settings from a file; typing errors that are
# refused; a harmful value that is rolled back by itself; TLS and roles; a nightly job whose process is
# paused, then killed; an upgrade while clients continue; metrics; a status page.
#
#   examples/service/demo.sh          on a bare Debian 12 this is all it takes
#   examples/service/demo.sh --keep   leaves the service running, with lines to try
#
# Installs the Debian packages that are missing, builds in build/service (BUILD_DIR names another build),
# chooses free ports and a directory of its own, and removes all that it started and wrote. Exits 0 only if
# everything held. examples/service/README.md explains each step.
set -euo pipefail

case "$*" in
  "") keep=no ;;
  --keep) keep=yes ;;
  *) sed -n '2,11s/^# \{0,1\}//p' "$0" >&2 && exit 2 ;;
esac

cd "$(dirname "$0")/../.."
top=$PWD
# shellcheck source=examples/demo_helpers.sh
source examples/demo_helpers.sh

# --- checks ---

fail() { echo "error: $*" >&2 && exit 1; }

same() { [ "$2" = "$3" ] || fail "$1: '$2' where '$3' was expected"; }  # what, found, expected

show() {  # COMMAND...: prints it as one would type it, and runs it
  local word line='$'
  for word in "$@"; do
    if [[ $word == *' '* ]]; then line+=" '$word'"; else line+=" $word"; fi
  done
  echo "$line"
  "$@"
}

refused() {  # EXIT_CODE TEXT COMMAND...: it ends with that code, and says that
  local status=0
  show "${@:3}" >said 2>&1 || status=$?
  cat said
  same "the exit code" "$status" "$1"
  grep -q "$2" said || fail "it didn't say '$2'"
}

# --- the service ---

# Below the ports that the kernel gives to outgoing connections: a process that restarts finds its own free.
choose_ports() {
  base=$(python3 -c '
import random, socket
for base in random.sample(range(27000, 28000, 10), 100):
    try:
        held = [socket.create_server(("127.0.0.1", base + i)) for i in range(1, 7)]
    except OSError:
        continue
    print(base)
    break
else:
    raise SystemExit("error: found no six free ports from 27000 to 27999")')
}
address() { echo "127.0.0.1:$((base + $1))"; }  # id: of its member
url() { echo "http://127.0.0.1:$((base + 3 + $1))"; }

write_files() {
  local id
  cp "$top/examples/service/parcels.yaml" .
  "$top/tools/make-certificates.sh" certs parcels 1 2 3 admin/ann pricing/bob accounts >/dev/null
  for id in 1 2 3; do
    cat >"process-$id.toml" <<END
id = $id
members = [{id = 1, address = "$(address 1)"}, {id = 2, address = "$(address 2)"},
           {id = 3, address = "$(address 3)"}]
directory = "data/$id"
certificates = "certs"
first_values = "parcels.yaml"
http.port = $((base + 3 + id))
END
  done
}

start() {  # id version
  local launch=()
  if [ "$keep" = no ]; then launch=("${tied[@]}"); fi
  "${launch[@]}" "parcels_$2" "$work/process-$1.toml" </dev/null >>"node$1.log" 2>&1 &
  pids[$1]=$!
}

serves() {  # id version
  kill -0 "${pids[$1]}" 2>/dev/null || fail "process $1 has ended"
  [ "$(ask "$(url "$1")/ready" 2>/dev/null)" = "version $2" ]
}

as() { CONFMAN_CA=certs/ca.crt CONFMAN_CERT=certs/client-$1.crt CONFMAN_KEY=certs/client-$1.key "${@:2}"; }
admin() { as admin-ann confman "$@"; }
pricing() { as pricing-bob confman "$@"; }
accounts() { as accounts confman "$@"; }

quotes() { [ "$(ask "$(url "$1")/quote?grams=1200")" = "$2" ]; }  # id cents

all_quote() {  # cents
  local id
  for id in 1 2 3; do wait_until quotes "$id" "$1"; done
  echo "all three processes ask $1 cents for 1200 g"
}

book() {  # id name label
  ask -f -o /dev/null -X PUT -d grams=1200 --data-urlencode "label=$3" "$(url "$1")/parcels/$2"
}

metric() { ask -f "$(url "$1")/metrics" | sed -n "s/^$2 //p"; }  # id name

# --- the day ---

first_start() {
  local id
  for id in 1 2 3; do start "$id" 1; done
  for id in 1 2 3; do
    wait_until serves "$id" 1
    quotes "$id" 540 || fail "process $id serves before it has the file's tariff"
  done
  grep 'imported' node?.log
  same "imports" "$(cat node?.log | grep -c 'imported')" 1
  show admin settings /settings/
  first_tariff=$(tariff_revision)
}

tariff_revision() { admin history /settings/tariff | awk 'END { print $1 }'; }

make_typing_errors() {
  refused 1 "parcels 1" admin put /settings/drain 5oo
  refused 1 "/settings/notice" admin put /settings/notise 'Closed on Monday'
  refused 1 "needs cents" pricing put /settings/tariff '[{"up_to_grams": 2000, "cents": -5}]' --stages 1,100%
  refused 1 "rollout" pricing put /settings/tariff '[{"up_to_grams": 2000, "cents": 590}]'
  same "the drain time" "$(admin get /settings/drain)" 1s
  same "the tariff's revision" "$(tariff_revision)" "$first_tariff"
  sed 's/^notice/notise/' parcels.yaml >misspelt.yaml
  refused 1 "the most similar key is '/settings/notice'" parcels_1 --check misspelt.yaml
  sed 's/{id = 2/{id = 1/' process-1.toml >twice.toml
  refused 1 "two members have the id 1" parcels_1 twice.toml
}

ask_for_prices() {  # until it is ended: prints "ID STATUS" for each request
  local id
  while :; do
    for id in 1 2 3; do
      ask -o /dev/null -w "$id %{http_code}\n" "$(url "$id")/quote?grams=1200&n=[1-5]" || true
    done
    sleep 0.05
  done
}

# The tariff is valid, but 200 g instead of 2000 g leaves the customers' parcels without a price.
harm_one_process() {
  local harmed
  ask_for_prices >answers &
  helpers+=($!)
  refused 1 "rolled back.*most parcels get no price" \
    pricing put /settings/tariff '[{"up_to_grams": 200, "cents": 590}]' --stages 1,100% --bake 1m
  all_quote 540
  end_process "${helpers[0]}"
  helpers=()
  harmed=$(awk '$2 != 200 { print $1 }' answers | sort -u | paste -sd ' ')
  [[ $harmed == [123] ]] || fail "one process should have failed requests, but these did: '$harmed'"
  same "the tariff's revision" "$(tariff_revision)" "$first_tariff"
  echo "only process $harmed had the value; the others answered all $(grep -vc "^$harmed" answers) requests"
}

change_settings() {
  local id
  show sed -i 's/cents: 540/cents: 590/' parcels.yaml
  show pricing import parcels.yaml /settings/ --yes -m 'winter prices' --stages 1,100% --bake 1s
  all_quote 590
  show pricing fleet /settings/tariff

  show pricing put /settings/tariff '[{"up_to_grams": 2000, "cents": -5}]' --force -m 'a slip'
  for id in 1 2 3; do
    wait_for_line "was rejected for '/settings/tariff'" "node$id.log"
    same "parcels_setting_problems of process $id" "$(metric "$id" parcels_setting_problems)" 1
  done
  grep -h 'was rejected for' node1.log
  ask -f "$(url 1)/" | grep 'class=problem.*needs cents' >/dev/null || fail "the page doesn't tell of it"
  all_quote 590

  show pricing history /settings/tariff | tee said
  grep -q 'pricing/bob .*winter prices' said || fail "the history doesn't say who and why"
  show pricing rollback /settings/tariff "$first_tariff" --yes
  all_quote 540
  same "parcels_setting_problems" "$(metric 1 parcels_setting_problems)" 0
}

try_roles() {
  refused 5 "role 'pricing' may not write" pricing put /settings/night/every 1h
  refused 5 "role 'accounts' may not read" accounts ls /parcels/waiting/
  refused 5 "TLS" confman get /settings/tariff
}

has_begun() { [ "$(cat node?.log | grep -c 'manifest 1 begun')" -ge "$1" ]; }  # so often
last_to_begin() { grep 'manifest 1 begun' node?.log | sort -t: -k2 | sed -n '$s/^node\(.\).*/\1/p'; }

bad_night() {
  local paused killed
  book 1 first "Ann, 1 Mill Lane"
  show admin put /settings/night/every 1s -m 'the demo has no time'
  wait_until has_begun 1
  paused=$(last_to_begin)
  kill -STOP "${pids[paused]}"
  echo "process $paused has begun the job, and is paused"

  wait_until has_begun 2
  killed=$(last_to_begin)
  kill -9 "${pids[killed]}"
  wait "${pids[killed]}" 2>/dev/null || true
  echo "process $killed has begun it anew, and is killed in the middle of it"

  kill -CONT "${pids[paused]}"
  echo "process $paused wakes up, and tries to write"
  wait_for_line 'manifest 1 \(failed\|written\)' "node$paused.log"
  grep -q 'manifest 1 failed' "node$paused.log" || fail "it has written without being in office"
  admin put /settings/night/work 200ms >/dev/null
  wait_for_line 'manifest 1 written' node?.log
  grep 'manifest 1 ' node?.log | sort -t: -k2
  start "$killed" 1
  wait_until serves "$killed" 1
  show accounts history /manifests/000001 | tee said
  same "writes of manifest 1" "$(grep -c 'the nightly job' said)" 1
}

nothing_waits() { ask -f "$(url 1)/" | grep 'Parcels that wait: 0<' >/dev/null; }

upgrade() {
  local id clients ports=($((base + 4)) $((base + 5)) $((base + 6)))
  parcels_2 --catalog >version-2.json
  show admin settings check version-2.json
  "${tied[@]}" python3 "$top/examples/service/clients.py" 540 "${ports[@]}" >requests &
  clients=$!
  helpers+=("$clients")
  wait_for_line booked requests
  for id in 1 2 3; do
    admin check --wait 30s --skip disk >said || fail "the cluster isn't well: $(cat said)"
    kill "${pids[id]}"
    wait "${pids[id]}" || fail "process $id ended with status $?"
    start "$id" 2
    wait_until serves "$id" 2
    wait_until has_booked "$id"
    echo "process $id runs version 2, and books parcels; $(wc -l <requests) requests so far"
  done
  kill "$clients"
  wait "$clients"
  helpers=()
  if grep FAILED requests; then fail "requests have failed"; fi
  all_quote 540  # the file says 590: it wasn't imported again
  show pricing put /settings/fuel_percent 10 -m 'all run version 2'
  all_quote 594
}
has_booked() { [ "$(metric "$1" parcels_booked_total)" -gt 0 ]; }  # id

count_parcels() {
  wait_until nothing_waits
  show admin put /settings/night/every 24h
  accounts export /manifests/ | python3 -c '
import json, sys
for line in sys.stdin:
    for name in json.loads(line).get("value", "").splitlines()[1:]:
        print(name)' | sort >shipped
  { echo first && sed -n 's/^booked //p' requests; } | sort | diff - shipped ||
    fail "the parcels that were booked (<) aren't those in the manifests (>)"
  echo "each of $(wc -l <shipped) parcels is in exactly one of $(accounts ls /manifests/ | wc -l) manifests"
}

one_leads() {
  local id leaders=0
  for id in 1 2 3; do leaders=$((leaders + $(metric "$id" confman_is_leader))); done
  [ "$leaders" = 1 ]
}

look_at_it() {
  local markup='<script>alert("Tom & Zoë")</script>'
  wait_until one_leads
  ask -f "$(url 1)/metrics" | grep '^parcels_\|^confman_has_leader\|^confman_certificate'
  show admin put /settings/notice "$markup"
  wait_until page_shows '<p>&lt;script&gt;alert("Tom &amp; Zoë")&lt;/script&gt;</p>'
  if grep '<script' page.html; then fail "people's text has become markup"; fi
  wait_until page_lists_all
  echo "the page at $(url 1)/ shows it as text"
}
page_shows() { ask -f -o page.html "$(url 1)/" && grep -qF "$1" page.html; }
page_lists_all() { page_shows 'nightly job' && [ "$(grep -c 'version 2 at' page.html)" = 3 ]; }

print_hints() {
  cat <<END

The service is left running. In a browser: $(url 1)/

  curl '$(url 2)/quote?grams=300'
  curl -X PUT -d grams=300 -d 'label=Bob, 2 Quay Street' $(url 3)/parcels/mine

  cd $work; PATH=$built/tools/confman:\$PATH; export CONFMAN_ADDRESS=$CONFMAN_ADDRESS
  export CONFMAN_CA=certs/ca.crt
  export CONFMAN_CERT=certs/client-admin-ann.crt CONFMAN_KEY=certs/client-admin-ann.key
  confman settings
  confman put /settings/night/every 10s
  confman watch /manifests/

  kill ${pids[*]}; sleep 3; rm -rf $work   # the end
END
}

install_missing g++=g++ ninja-build=ninja pkg-config=pkg-config curl=curl python3=python3 \
  libasio-dev=asio/version.hpp libfmt-dev=fmt/core.h libcereal-dev=cereal/cereal.hpp \
  rapidjson-dev=rapidjson/writer.h libtomlplusplus-dev=toml++/toml.h \
  libyaml-dev=/usr/include/yaml.h,/usr/local/include/yaml.h libssl-dev=openssl/ssl.h openssl=openssl \
  libcli11-dev=CLI/App.hpp libspdlog-dev=spdlog/spdlog.h \
  libcpp-httplib-dev=/usr/include/httplib.h,/usr/local/include/httplib.h

say "building"
build build/service examples/service/parcels_2 "parcels_1 parcels_2 confman_cli" -DCONFMAN_TLS=ON
PATH=$built/examples/service:$built/tools/confman:$PATH
began=$SECONDS
make_work_directory
cd "$work"
choose_ports
write_files
unset "${!CONFMAN_@}"  # those of another cluster
CONFMAN_ADDRESS=$(address 1),$(address 2),$(address 3)
export CONFMAN_ADDRESS

say "three processes in $work"
first_start

say "typing errors are refused"
make_typing_errors

say "a harmful tariff reaches one process, and is rolled back by itself"
harm_one_process

say "a good tariff is rolled out, a forced bad one is ignored, and all is taken back"
change_settings

say "TLS and roles"
try_roles

say "the nightly job: its process is paused, and the next one is killed"
bad_night

say "an upgrade to version 2, while clients go on and the nights go by"
upgrade
count_parcels

say "metrics and the status page"
look_at_it

say "result"
row "processes that began the first night's job" "$(cat node?.log | grep -c 'manifest 1 begun')"
row "processes that wrote its result" "$(cat node?.log | grep -c 'manifest 1 written')"
row "requests during the upgrade" "$(wc -l <requests)"
row "of them failed" "$(grep -c FAILED requests || true)"
echo
echo "all held, in $((SECONDS - began)) s after the build"
if [ "$keep" = yes ]; then print_hints; fi

#!/usr/bin/env bash
# Prints how long a compiler takes for a file that uses confman, compared to one with <asio.hpp> alone.
#
#   benchmarks/compile_times.sh [ROUNDS]
#
# Each file is compiled ROUNDS times, by default 7, taking turns, with -O2 and the macros of confman::confman.
# The mean processor times are compared, because the least one would favour the shortest compilation on a
# machine whose speed varies. CXX names the compiler. Exit code 1: a bound is not kept.
set -euo pipefail
cd "$(dirname "$0")/.."

rounds=${1:-7}
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT

echo '#include <asio.hpp>' >"$folder/asio.cpp"
echo '#include <confman/setting.hpp>' >"$folder/setting.cpp"
cat >"$folder/map.cpp" <<'END'
#include <confman/confman.hpp>

#include <asio/io_context.hpp>
#include <optional>

int main() {
  asio::io_context io;
  confman::config_map map(io, confman::options{});
  map.async_run([](std::error_code) {});
  const auto watch = map.watch("/", [](const confman::change_batch&) {});
  map.async_put("/a", "1", [&](std::error_code, const confman::write_result&) {
    map.async_get("/a", confman::linearizable,
                  [&](std::error_code, const std::optional<confman::map_entry>&) { map.stop(); });
  });
  io.run();
  return map.get("/a") ? 0 : 1;
}
END
cp examples/quickstart_blocking.cpp "$folder/blocking.cpp"
cp examples/quickstart.cpp "$folder/coroutines.cpp"

# Prints the seconds of processor time that the compiler takes for a file.
compile() {
  local TIMEFORMAT=%U
  { time "${CXX:-c++}" -std=c++20 -O2 -Iinclude -DCONFMAN_COMPILED -DASIO_STANDALONE \
    -DASIO_HAS_STD_ALIGNED_ALLOC=1 -c "$folder/$1.cpp" -o "$folder/object" 2>"$folder/errors"; } 2>&1 ||
    { cat "$folder/errors" >&2 && return 1; }
}

# The baseline is the shortest, so it runs three times in each round.
for ((round = 0; round < rounds; ++round)); do
  for file in asio setting asio map asio blocking coroutines; do
    compile "$file" >>"$folder/$file.times"
  done
done

mean() { awk '{ sum += $1 } END { print sum / NR }' "$folder/$1.times"; }

status=0
# ratio NAME FILE [bound|goal LIMIT]
ratio() {
  local value
  value=$(awk "BEGIN { print $(mean "$2") / $(mean asio) }")
  awk -v name="$1" -v value="$value" -v kind="${3:-}" -v limit="${4:-0}" 'BEGIN {
    kept = value <= limit
    if (kind == "bound") note = sprintf(" <= %.2f%s", limit, kept ? "" : "   NOT KEPT")
    if (kind == "goal") note = sprintf(" (goal <= %.2f%s)", limit, kept ? "" : ", not reached")
    printf "%-52s %12.2f ratio%s\n", name, value, note
    exit kind == "bound" && !kept
  }' || status=1
}
printf '%-52s %12.2f s\n' "compile: <asio.hpp> alone" "$(mean asio)"
# The bounds are those of release 0.3.0, plus a tenth for noise. The standard headers of a setting's
# declaration alone take 0.42.
ratio "compile: <confman/setting.hpp> / <asio.hpp>" setting bound 0.64
ratio "compile: a map run, put, read, watched / <asio.hpp>" map bound 3.2
ratio "compile: quickstart_blocking.cpp / <asio.hpp>" blocking
ratio "compile: quickstart.cpp, coroutines / <asio.hpp>" coroutines
exit "$status"

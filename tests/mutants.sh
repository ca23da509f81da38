#!/usr/bin/env bash
# Breaks one rule of confman after the other, and counts how many of these mutants the simulation notices. The
# tables of them are tests/mutants/*.toml. Ends with `N killed of N`, and with status 1 unless all are.
#
#   tests/mutants.sh            every mutant of a member, from five seeds on
#   tests/mutants.sh --fleet    those of clients, readers and locks, in the simulation of tests/fleet
#   tests/mutants.sh --rollouts those of rollouts, in the simulation of readers in tests/scale
#   tests/mutants.sh --partitions   those of partitioned clusters, in their simulation in tests/scale
#     --mutant NAME   this one alone (may be given more than once); --list names them
#     --starts S      how many first seeds: 1, 100001, 200001, ... (5)
#     --seeds N       at most so many from each (50000)
#     --seconds T     and at most so long, of processor time (600)
#     --repeat-below N   no further start once a mutant has taken N seeds in all
#     --jobs J        mutants at a time (as many as there are processors)
#     --smoke         one start, at most 60 s in all: those that the table in tests/mutants/results.md shows
#                     to fall within a few seeds; says which it leaves out, and fails if it is not even
#                     through three quarters of the others
#     --write FILE    the table in markdown, too
#
# Before it, the program without a mutant must pass the beginning of the same seeds, and after it each seed
# that killed a mutant. Builds build/mutants/confman_sim first, from a copy of the sources.
# CONFMAN_SIM_MUTANTS names another executable.
set -euo pipefail
cd "$(dirname "$0")/.."
source tests/lib/one_binary.sh

help_if_asked tests/mutants.sh "$@"

folder=build/mutants program=confman_sim tables=()
if [ "${1:-}" = --fleet ]; then
  folder=build/mutants-fleet program=confman_fleet_sim tables=(--fleet)
  shift
elif [ "${1:-}" = --rollouts ]; then
  folder=build/mutants-rollouts program=confman_rollout_sim tables=(--rollouts)
  shift
elif [ "${1:-}" = --partitions ]; then
  folder=build/mutants-partitions program=confman_partition_sim tables=(--partitions)
  shift
fi

binary=${CONFMAN_SIM_MUTANTS:-}
if [ -z "$binary" ]; then
  binary=$folder/$program
  # shellcheck disable=SC2119
  install_build_packages
  mkdir -p "$folder"
  if ! { python3 tests/mutants/instrument.py --write "$folder/source" "${tables[@]}" &&
    cmake -G Ninja -S tests/mutants -B "$folder" -DCMAKE_BUILD_TYPE=Debug &&
    cmake --build "$folder" --target "$program"
  } >"$folder-build.log" 2>&1; then
    tail -n 40 "$folder-build.log" >&2
    echo "error: the simulation with mutants doesn't build; all of it is in $folder-build.log" >&2
    exit 1
  fi
fi
exec python3 tests/mutants/driver.py "$binary" "$@"

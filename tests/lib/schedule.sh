# shellcheck shell=bash
# Orders the stages of tests/lib/stages.sh, runs two at a time, and resumes a run that failed or was stopped.
#
# A `timed` stage has tests that use real time and mostly wait. A `compute` stage uses every processor, so it
# runs at the lowest priority. One stage of each kind runs at a time. A stage that both compiles and has
# deadlines runs `alone`: it starts only when no other stage is running.

# shellcheck source=tests/lib/stages.sh
source tests/lib/stages.sh

stages=()
declare -A set_of=() kind_of=() needs_of=()

# stage SET NAME KIND [NEEDED...]: declares the function stage_NAME. Stages start in the order of their
# declarations, once the stages that they need have passed.
stage() {
  stages+=("$2")
  set_of[$2]=$1
  kind_of[$2]=$3
  needs_of[$2]=${*:4}
}

stages_in() {  # set...
  local name
  for name in "${stages[@]}"; do
    if [[ " $* " == *" ${set_of[$name]} "* ]]; then echo "$name"; fi
  done
}

# A stage's result counts only for the sources and the seeds that it ran on.
checksum_of_sources() {
  {
    echo "${CONFMAN_SEEDS:-}"
    find . \( -name .git -o -name build -o -path './build-*' -o -name .cache -o -name __pycache__ \
      -o -name '*.swp' -o -name CMakeUserPresets.json \) -prune -o -type f -print0 |
      LC_ALL=C sort -z | xargs -0 sha256sum
  } | sha256sum | cut -c1-64
}

has_passed() {  # name
  local status checksum
  [ -f "$build/logs/$1.end" ] && read -r status _ checksum <"$build/logs/$1.end" &&
    [[ $status == 0 && $checksum == "$sources" ]]
}

# The stages that a stage needs always run again, because they make the builds that it uses.
plan() {  # name
  local needed
  state[$1]=waiting
  for needed in ${needs_of[$1]}; do plan "$needed"; done
}

start_if_ready() {  # name
  local needed
  for needed in ${needs_of[$1]}; do
    if [ "${state[$needed]}" = failed ]; then
      printf -- '-- %-20s NOT RUN, because it needs %s\n' "$1" "$needed"
      state[$1]=failed
      failed=$((failed + 1))
      return
    fi
  done
  for needed in ${needs_of[$1]}; do
    if [ "${state[$needed]}" != passed ]; then return; fi
  done
  for needed in "${running[@]}"; do
    case "${kind_of[$needed]} ${kind_of[$1]}" in
      "timed compute" | "compute timed") ;;
      *) return 0 ;;
    esac
  done
  state[$1]=running
  rm -f "$build/logs/$1.end"
  (
    if [ "${kind_of[$1]}" = compute ]; then
      renice -n 19 -p "$BASHPID" >/dev/null
      export GLIBC_TUNABLES=$COMPUTE_TUNABLES
    fi
    perform_stage "$1"
  ) &
  running[$!]=$1
}

# Ctrl-C does not reach background jobs, nor the process group that `timeout` makes. Each process is paused
# first, so that it starts nothing new, and is then asked to end, so that it can clean up.
end_descendants() {  # process id
  local child
  for child in $(pgrep -P "$1"); do
    kill -STOP "$child" 2>/dev/null || continue
    end_descendants "$child"
    kill -TERM "$child" 2>/dev/null || true
    kill -CONT "$child" 2>/dev/null || true
  done
}

# run_stages RESUME NAME...: with RESUME true, a stage that has passed on these sources is only reported.
run_stages() {
  local name ended sources shown=$SECONDS
  local -A state=() running=()
  mkdir -p "$build/logs"
  sources=$(checksum_of_sources)
  trap 'end_descendants $$; exit 130' INT TERM HUP
  for name in "${@:2}"; do
    if ! { "$1" && has_passed "$name"; }; then plan "$name"; fi
  done
  for name in "${@:2}"; do
    if [ -z "${state[$name]:-}" ]; then report_stage "$name" ", in an earlier run"; fi
  done
  echo "running ${#state[@]} stages; their logs are in $build/logs"
  while true; do
    for name in "${stages[@]}"; do
      if [ "${state[$name]:-}" = waiting ]; then start_if_ready "$name"; fi
    done
    if [ "${#running[@]}" -eq 0 ]; then break; fi
    ended=$(first_ended) || { wait_and_show_progress; continue; }
    name=${running[$ended]}
    unset "running[$ended]"
    if [ ! -f "$build/logs/$name.end" ]; then echo "137 0" >"$build/logs/$name.end"; fi  # it was killed
    report_stage "$name"
    if has_passed "$name"; then state[$name]=passed; else state[$name]=failed; fi
  done
}

# Every PROGRESS_SECONDS this names the running stages, with the count of a build's finished steps.
wait_and_show_progress() {
  local name steps line=''
  sleep 0.2
  if [ $((SECONDS - shown)) -lt "${PROGRESS_SECONDS:-20}" ]; then return; fi
  shown=$SECONDS
  for name in "${running[@]}"; do
    steps=$(sed -nE '$s/^(\[[0-9]+\/[0-9]+\]).*/ \1/p' "$build/logs/$name.log" 2>/dev/null) || true
    line+=${line:+, }$name$steps
  done
  printf '   %d:%02d running %s\n' $((SECONDS / 60)) $((SECONDS % 60)) "$line"
}

first_ended() {
  local job
  for job in "${!running[@]}"; do
    if ! kill -0 "$job" 2>/dev/null; then
      echo "$job"
      return
    fi
  done
  return 1
}

#!/usr/bin/env bash
# Runs and reports the stages of ./runtests, which sources this file. A stage prints one line, and its output goes to
# build/runtests-NAME.log.
#
# A stage's command ends its output with "N passed, N failed, N skipped". It reports a failure as a line that begins
# with FAILED, the details, and a line "repeat: COMMAND". Those commands are collected in build/failed.

# A command must work in the repository's root. The details of a failure may quote other commands, which do not.
repeat_pattern='^ *repeat: (REDRAFT_|build/|tests/|redis-compat/)'

passed=0 failed=0 skipped=0 this_run=./runtests

# begin RUN [ONLY]: RUN is the command of this run without --only. It repeats failures that name no command themselves.
begin() {
  this_run=$1 this_stage=${2:-}
  mkdir -p build
  : >build/failed
}

log_of() { echo "build/runtests-${1// /-}.log"; }

# measure NAME COMMAND...: runs the command with its output in the log, and sets `times`.
measure() {
  local TIMEFORMAT='%0R %0U %0S' status real user system
  [ ! -t 1 ] || printf '%s ...\r' "$1"
  times=$({ time "${@:2}" >"$(log_of "$1")" 2>&1; } 2>&1)
  status=$?
  read -r real user system <<<"$times"
  times=$(printf '%5s s, %4s s of CPU' "$real" $((user + system)))
  return "$status"
}

report() { printf '%-20s %-36s %s\n' "$1" "$2" "$times"; }

# explain NAME FALLBACK: prints the failures in a log, and records the commands that repeat them. FALLBACK is recorded
# if a failure has no such command.
explain() {
  local log details
  log=$(log_of "$1")
  details=$(sed -nE "/^FAILED /,\\,$repeat_pattern,p" "$log")
  [ "$details" ] || details=$(tail -40 "$log")
  sed -nE '/repeat: /!s/^(.{400}).*/\1.../; 1,400p; 401s/.*/(more in the log)/p' <<<"$details"
  echo "The log: $log"
  if [[ $(tail -1 <<<"$details") =~ $repeat_pattern ]]; then
    sed -nE "s,$repeat_pattern,\\1,p" "$log" | awk '!seen[$0]++' >>build/failed
  else
    echo "$2" >>build/failed
  fi
}

# step NAME COMMAND...: a line for work that is no test.
step() {
  local status=0 outcome="done"
  measure "$@" || status=1 outcome=failed
  report "$1" "$outcome"
  return "$status"
}

# build PRESET [TARGET...]
build() {
  step "build $1" cmake/build "$@" && return
  failed=$((failed + 1))
  explain "build $1" "$this_run${this_stage:+ --only $this_stage}"
  return 1
}

# stage NAME COMMAND...: runs the command, and adds its counts to the totals. A command without counts is one test. The
# first word of NAME selects the stage with --only.
stage() {
  local status counts good bad not_run
  measure "$@"
  status=$?
  counts=$(grep -aE '^[0-9]+ passed, [0-9]+ failed, [0-9]+ skipped$' "$(log_of "$1")" | tail -1)
  read -r good _ bad _ not_run _ <<<"${counts:-$((status == 0)) passed, 0 failed, 0 skipped}"
  [ "$status" = 0 ] || [ "$bad" != 0 ] || bad=1
  passed=$((passed + good)) failed=$((failed + bad)) skipped=$((skipped + not_run))
  report "$1" "$good passed, $bad failed, $not_run skipped"
  [ "$bad" = 0 ] || explain "$1" "$this_run --only ${1%% *}"
}

# Builds the programs that the recorded commands use, and runs each as a stage. Those that pass leave the record.
repeat_failures() {
  local recorded command target number=0 before
  [ -s build/failed ] || { echo "runtests: the last run has recorded no failure" >&2; exit 2; }
  recorded=$(cat build/failed)
  cmake/build release programs suite_programs || exit
  while read -r target; do
    # shellcheck disable=SC2086  # a preset and its targets
    cmake/build ${target/redraft-server/redraft-server redraft-admin} || exit
  done < <(sed -nE 's,.*\bbuild/(release|asan|tsan|fuzz)/([a-z_-]+).*,\1 \2,p' build/failed | sort -u)
  while read -r -u 3 command; do
    echo "$command"
    before=$failed
    stage "repeat $((++number))" bash -c "$command"
    [ "$failed" != "$before" ] || recorded=$(grep -vxF -e "$command" <<<"$recorded")
    printf '%s' "${recorded:+$recorded$'\n'}" >build/failed
  done 3<<<"$recorded"
}

# Prints the last lines, and succeeds if the run has passed. The commands are listed once more, because a long output is
# often cut in the middle.
finish() {
  if [ "$failed" != 0 ]; then
    echo "./runtests --failed repeats what failed:"
    sed 's/^/  /' build/failed
  fi
  echo "$passed passed, $failed failed, $skipped skipped"
  [ "$failed" = 0 ] && [ "$passed" -gt 0 ]
}

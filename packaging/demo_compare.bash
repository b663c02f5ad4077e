#!/usr/bin/env bash
# `./quickstart demo --compare`: runs the clients, crashes and hang of demo.bash against Redis with Sentinel and against
# redraft. Planned restarts are left out, because the two systems have different procedures for them.
# shellcheck disable=SC2034,SC2154  # This file shares its variables with demo.bash and ./quickstart.

redis_ports=(7201 7202 7203)
sentinel_ports=(7301 7302 7303)
redis_folder=$PWD/cluster/redis  # on the same disk as redraft's nodes
redis_pids=()  # by port

# Redis's safest persistence, and the limits on lost writes and the tutorial's timeouts from the manual of Sentinel.
redis_settings=("appendonly yes" "appendfsync always" "min-replicas-to-write 1" "min-replicas-max-lag 10")
sentinel_settings=("down-after-milliseconds 5000" "failover-timeout 60000" "parallel-syncs 1")
sentinel_quorum=2

# request_until_acknowledged WORD...: reconnects and sends the command again after any error. Records the first error.
request_until_acknowledged() {
  attempt "$@" && return
  say "$1: $reply" >>"$work/errors"
  local deadline=$((SECONDS + patience_s))
  until "${system}_connect" 2>/dev/null && attempt "$@"; do
    if [ -e "$work/give-up" ] || ! kill -0 $$ 2>/dev/null; then exit; fi
    [ "$SECONDS" -lt "$deadline" ] || { touch "$work/give-up"; exit 1; }
    sleep 0.1
  done
}

# Prints the port of the master, found as Redis prescribes for clients: ask a Sentinel, and check its answer with ROLE.
redis_master() {
  local port
  port=$(cli "${sentinel_ports[RANDOM % 3]}" SENTINEL GET-MASTER-ADDR-BY-NAME demo | tail -1) &&
    leads "$port" && say "$port"
}

redis_connect() {
  local port
  port=$(redis_master) && exec 3<>"/dev/tcp/127.0.0.1/$port"
}

# Succeeds if both replicas are in sync, and every Sentinel knows them and the other Sentinels.
redis_is_healthy() {
  local master port
  master=$(redis_master) && [ "$(cli "$master" INFO replication | grep -c state=online)" = 2 ] || return
  for port in "${sentinel_ports[@]}"; do
    [[ $(cli "$port" INFO sentinel) == *"status=ok,address=127.0.0.1:$master,slaves=2,sentinels=3"* ]] || return
    [ "$(cli "$port" SENTINEL REPLICAS demo | grep -A1 -x master-link-status | grep -cx ok)" = 2 ] || return
  done
}

# Starts the server that was killed, and waits until Redis is ready for another fault.
redis_recover() {
  [ -z "$killed" ] || redis_launch "$killed"
  killed=""
  within "$patience_s" redis_is_healthy || fail "Redis was not healthy within $patience_s s; the logs: $logs"
}

# The victim is whichever master the Sentinels chose, because a forced failover could itself lose writes.
redis_prepare_victim() {
  victim=$(within "$patience_s" redis_master) || fail "Redis has no master; the logs: $logs"
  victim_pid=${redis_pids[victim]}
}

redis_has_ended() { ! kill -0 "${redis_pids[$1]}" 2>/dev/null; }

# redis_launch PORT [OPTION]: the process ends with this script, even if the script is killed.
redis_launch() {
  setpriv --pdeathsig KILL redis-server "$redis_folder/$1/conf" "${@:2}" --port "$1" --bind 127.0.0.1 \
    --dir "$redis_folder/$1" >>"$redis_folder/$1/log" 2>&1 &
  redis_pids[$1]=$!
  disown  # `stop_clients` waits for all jobs.
}

redis_start() {
  local port first=${redis_ports[0]}
  rm -rf "$redis_folder"
  for port in "${redis_ports[@]}"; do
    mkdir -p "$redis_folder/$port"
    printf '%s\n' "${redis_settings[@]}" >"$redis_folder/$port/conf"
    [ "$port" = "$first" ] || say "replicaof 127.0.0.1 $first" >>"$redis_folder/$port/conf"
    redis_launch "$port"
  done
  for port in "${sentinel_ports[@]}"; do
    mkdir -p "$redis_folder/$port"
    printf 'sentinel %s\n' "monitor demo 127.0.0.1 $first $sentinel_quorum" "${sentinel_settings[@]/ / demo }" \
      >"$redis_folder/$port/conf"
    redis_launch "$port" --sentinel
  done
  redis_recover
}

redis_clean_up() {
  local port
  for port in "${!redis_pids[@]}"; do
    kill -9 "${redis_pids[port]}" 2>/dev/null || continue  # A crash or Ctrl-C has ended it.
    within 20 redis_has_ended "$port" || say "Redis on port $port did not end within 20 s"
  done
  stop_clients
  rm -r "$work"
}

# figures STORED: prints a NAME:VALUE line for each result. If every INCR ran once, the clients received each value from
# 1 to STORED once. Any further reply belongs to a lost INCR, and a value that nobody received to one that ran again.
figures() {
  local acknowledged kept
  acknowledged=$(lines "$work"/count*)
  kept=$(awk -v stored="$1" '$2 <= stored && !seen[$2]++' "$work"/count* | wc -l)
  printf '%s:%s\n' \
    "increments acknowledged" "$acknowledged" \
    "increments lost" $((acknowledged - kept)) \
    "increments doubled" $(($1 - kept)) \
    "jobs acknowledged" "$(lines "$work/produced")" \
    "jobs lost" "$(lost produced consumed)" \
    "jobs doubled" "$(doubled consumed)" \
    "messages acknowledged" "$(lines "$work/published")" \
    "messages lost" "$(lost published received)" \
    "messages doubled" "$(doubled received)" \
    "commands sent again" "$(lines "$work/errors")" \
    "longest pause (ms)" "$(cat "$work"/count* | longest_ms)"
}

stored_counter() { "${system}_connect" && attempt INCRBY "$counter" 0 && say "${reply#:}"; }

# measure CRASHES: runs the clients through the faults, and adds the figures to `results`.
measure() {
  local stored
  start_clients
  crash_and_hang "$1"
  stop_clients
  [ ! -e "$work/give-up" ] || fail "a client got only errors for $patience_s s; the logs: $logs"
  stored=$(within "$patience_s" stored_counter) || fail "could not read the counter; the logs: $logs"
  results+=("$(figures "$stored")")
}

with_commas() { printf '%s' "$1"; printf ', %s' "${@:2}"; }

# compare CRASHES
compare() {
  local port version results=()
  require_cluster
  command -v redis-server >/dev/null || fail "the comparison needs the program redis-server: apt install redis-server"
  for port in "${redis_ports[@]}" "${sentinel_ports[@]}"; do
    ! in_use "$port" || fail "port $port is in use by another program"
  done
  version=$(redis-server --version | sed -E 's/ server v=([^ ]*).*/ \1/')
  send=request_until_acknowledged
  hang_s=8  # Both systems have time to replace the leader.
  patience_s=200  # After a split vote, the Sentinels wait for twice the failover-timeout.

  say "$counting_clients clients increment a counter and 2 work a queue. They allow 30 s for a reply, and use no WAIT."
  say "After any error they reconnect and send the command again. The hang lasts $hang_s s. No Sentinel or proxy fails."
  say "1 more publishes numbered messages, and 1 subscribes. The subscriber reconnects too, and subscribes again."
  say $'\n'"$version: a master (the leader), two replicas, and three Sentinels with a quorum of $sentinel_quorum"
  say "  servers:   $(with_commas "${redis_settings[@]}")"
  say "  Sentinels: $(with_commas "${sentinel_settings[@]}")"
  begin_run redis "cluster/redis/*/log"
  redis_start
  measure "$1"
  end_run

  begin_run redraft "cluster/700?/log"
  say $'\n'"redraft: three nodes and the proxy"
  say "  nodes:     $(cli 7001 CONFIG GET appendfsync | xargs), $(cli 7001 CONFIG GET election-timeout | xargs)"
  measure "$1"

  printf '\n%-24s %14s %9s\n' "" "$version" redraft
  paste -d: <(say "${results[0]}") <(say "${results[1]}") | awk -F: '{ printf "%-24s %14s %9s\n", $1, $2, $4 }'
  say "The pauses depend on the timeouts above, and the totals on the length of each run."
  ! grep -Eq '(lost|doubled):[1-9]' <<<"${results[1]}" || fail "redraft lost or doubled a write; the logs: $logs"
}

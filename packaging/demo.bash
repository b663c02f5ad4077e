#!/usr/bin/env bash
# `./quickstart demo`: kills, hangs and restarts the three nodes in turn, while plain clients use the standalone proxy.
# ./quickstart sources this file, which uses its functions. The clients are bare sockets, because redis-cli would hide
# a lost connection by sending the command again.

counter=quickstart-demo:$$:counter
queue=quickstart-demo:$$:queue
counting_clients=4

connect() { exec 3<>"/dev/tcp/127.0.0.1/${proxy:?}"; }

read_reply() { IFS= read -r -t 30 -u 3 reply 2>/dev/null && reply=${reply%$'\r'}; }

# request WORD...: sends a command once, and sets `reply` to the first line of its reply. Records any error.
request() {
  if ! { printf '%s\r\n' "$*" >&3 2>/dev/null && read_reply; }; then
    say "$1: the connection was closed, or no reply came within 30 s" >>"$work/errors"
    connect || exit
    return 1
  fi
  [[ $reply != -* ]] || { say "$1: $reply" >>"$work/errors"; return 1; }
}

# Waits $1 seconds without starting a process, and fails once the clients are to stop.
pace() {
  read -r -t "$1" -u 4 || true
  [ ! -e "$work/stop" ] && kill -0 $$ 2>/dev/null
}

# Prints a line for each acknowledged INCR: the microseconds since the previous one.
count() {
  local last=${EPOCHREALTIME//[!0-9]/} now
  while pace 0.002; do
    request INCR "$counter" || continue
    now=${EPOCHREALTIME//[!0-9]/}
    say $((now - last))
    last=$now
  done
}

# Prints each job whose RPUSH was acknowledged.
produce() {
  local job=0
  while pace 0.005; do
    job=$((job + 1))
    if request RPUSH "$queue" "$job"; then say "$job"; fi
  done
}

# Prints each job that it receives. It ends when the producer has ended and the queue is empty.
consume() {
  local last=""
  while [ -z "$last" ] && kill -0 $$ 2>/dev/null; do
    [ ! -e "$work/produced-all" ] || last=yes
    if request BLPOP "$queue" 0.5 && [ "$reply" = "*2" ]; then
      read_reply && read_reply && read_reply && read_reply && say "$reply"
      last=""
    fi
  done
}

# start_client FUNCTION FILE
start_client() {
  : >"$work/$2"
  (trap '' INT HUP PIPE; exec 4<>"$work/idle"; connect; "$1") >>"$work/$2" &
}

stop_clients() {
  touch "$work/stop"
  [ ${#writers[@]} = 0 ] || wait "${writers[@]}" || true
  writers=()
  touch "$work/produced-all"
  wait
}

lines() { cat "$@" | wc -l; }

# within SECONDS COMMAND...: polls until the command succeeds.
within() {
  local deadline=$((SECONDS + $1))
  until "${@:2}"; do
    [ "$SECONDS" -lt "$deadline" ] || return 1
    sleep 0.05
  done
}

leads() { [ "$(cli "$1" ROLE | head -1)" = master ]; }

has_ended() { ! running "$1" >/dev/null && ! in_use "$1" && ! in_use $(($1 + 10000)); }

has_joined() { [ "$(cli "$1" PING)" = PONG ] && [[ $(cli "$1" INFO raft) == *raft_leader_addr:127.* ]]; }

make_leader() { leads "$1" || { cli "$1" CLUSTER FAILOVER >/dev/null; sleep 0.1; leads "$1"; }; }

# Starts the node that was killed or shut down. Ctrl-C must not reach it before it has left this process group.
restart_victim() {
  [ -n "$killed" ] || return 0
  within 20 has_ended "$killed" || fail "the node on port $killed did not end within 20 s"
  (trap '' INT HUP; start >/dev/null) || exit
  within 60 has_joined "$killed" || fail "the node on port $killed did not rejoin; its log: cluster/$killed/log"
  killed=""
}

has_lines() { [ "$(lines "$1")" -ge "$2" ]; }

# The faults. Each takes the node's port and pid.
crash() { killed=$1; kill -9 "$2"; }
shut_down() { killed=$1; kill "$2"; }
hang() {
  hung=$2
  kill -STOP "$2"
  sleep 3
  kill -CONT "$2"
  hung=""
}

# strike LABEL FAULT PORT: lets the node lead and fail, and prints the longest time between two acknowledgements of a
# counting client.
strike() {
  local pid client before=() pause
  within 30 make_leader "$3" || fail "the node on port $3 did not become leader within 30 s; the logs: cluster/700?/log"
  sleep 1
  pid=$(running "$3") || fail "the node on port $3 has ended; its log: cluster/$3/log"
  for client in $(seq "$counting_clients"); do before[client]=$(lines "$work/count$client"); done
  "$2" "$3" "$pid"
  [ -z "$killed" ] || within 20 has_ended "$3" || fail "the node on port $3 did not end within 20 s"
  for client in "${!before[@]}"; do
    within 40 has_lines "$work/count$client" $(($(lines "$work/count$client") + 2)) ||
      fail "the clients did not resume within 40 s; the logs: cluster/700?/log"
  done
  pause=$(for client in "${!before[@]}"; do tail -n +$((before[client] + 1)) "$work/count$client"; done |
    sort -n | tail -1)
  say "$1 the leader on port $3, clients paused for $((pause / 1000)) ms, errors so far: $(lines "$work/errors")"
  restart_victim
}

# Prints the results, and fails unless every write ran exactly once and no client saw an error.
report() {
  local acknowledged stored lost twice errors
  acknowledged=$(lines "$work"/count*)
  stored=$(cli "$proxy" GET "$counter") || stored="no reply"
  lost=$(comm -23 <(sort "$work/produced") <(sort -u "$work/consumed") | wc -l)
  twice=$(sort "$work/consumed" | uniq -d | wc -l)
  errors=$(lines "$work/errors")
  say "counter: $acknowledged increments acknowledged, ${stored:-0} stored"
  say "queue:   $(lines "$work/produced") jobs acknowledged, $(lines "$work/consumed") received," \
    "$lost lost, $twice received twice"
  say "errors:  $errors"
  sort "$work/errors" | uniq -c
  if [ "$acknowledged" != "$stored" ] || [ "$(<"$work/produced")" != "$(<"$work/consumed")" ] || [ "$errors" != 0 ]
  then fail "the clients noticed a fault; the logs: cluster/700?/log"; fi
  say "every write ran exactly once, and no client saw an error"
}

remove_keys() { [[ $(cli "$proxy" DEL "$counter" "$queue") =~ ^[0-9]+$ ]]; }

clean_up() {
  trap '' INT TERM HUP PIPE
  touch "$work/stop"
  [ -z "$hung" ] || kill -CONT "$hung"
  (restart_victim) || true
  stop_clients
  rm -r "$work"
  within 20 remove_keys || fail "could not delete the keys $counter and $queue"
}

# demo CRASHES
demo() {
  local port number
  [ "${shards:?}" = 1 ] ||
    fail "the demo needs the three nodes of one shard, and ./cluster has $shards shards." \
      "To delete their data and start again: ./quickstart stop && rm -r cluster && ./quickstart"
  for port in 7001 7002 7003; do
    running "$port" >/dev/null || fail "the node on port $port is not running; run ./quickstart first"
  done
  running "$proxy" >/dev/null || fail "the proxy on port $proxy is not running; run ./quickstart first"
  [ "$(cli "$proxy" PING)" = PONG ] || fail "the demo needs the proxy on port $proxy to answer, without a password"
  # shellcheck disable=SC2034  # `start` reads it
  [ "$(cli 7001 CONFIG GET tls-port | tail -1)" = 0 ] || tls=yes

  work=$(mktemp -d) writers=() killed="" hung=""
  trap clean_up EXIT
  trap 'exit 130' INT
  trap 'exit 143' TERM HUP PIPE
  mkfifo "$work/idle"
  : >"$work/errors"
  say "$counting_clients clients increment a counter and 2 work a queue at the proxy on port $proxy. None retries."
  for number in $(seq "$counting_clients"); do
    start_client count "count$number"
    writers+=($!)
  done
  start_client produce produced
  writers+=($!)
  start_client consume consumed
  for number in $(seq "$1"); do
    strike "crash $number: killed" crash $((7001 + (number - 1) % 3))
  done
  strike "hang:    stopped" hang 7001
  for port in 7001 7002 7003; do strike "restart: shut down" shut_down "$port"; done
  stop_clients
  report
}

#!/usr/bin/env bash
# `./quickstart demo`: kills, hangs, slows and restarts the nodes in turn, while plain clients use the standalone proxy.
# ./quickstart sources this file, which uses its functions. The clients are bare sockets, because redis-cli would hide
# a lost connection by sending the command again.
#
# The clients and the faults also serve demo_compare.bash. They reach the servers through the functions whose names
# begin with the value of `system`: connect, prepare_victim, has_ended, recover and clean_up.

counter=quickstart-demo:$$:counter
queue=quickstart-demo:$$:queue
channel=quickstart-demo:$$:channel
counting_clients=4
patience_s=40  # how long the clients may take to resume after a fault
hang_s=3
send=request  # the clients' retry policy

redraft_connect() { exec 3<>"/dev/tcp/127.0.0.1/${proxy:?}"; }

read_reply() { IFS= read -r -t 30 -u 3 reply 2>/dev/null && reply=${reply%$'\r'}; }

# read_lines COUNT: leaves the last of them in `reply`.
read_lines() {
  local line
  for ((line = 0; line < $1; line++)); do read_reply || return; done
}

# attempt WORD...: sends a command once, and sets `reply` to the first line of its reply, or to the reason for none.
attempt() {
  if ! { printf '%s\r\n' "$*" 2>/dev/null >&3 && read_reply; }; then
    reply="the connection was closed, or no reply came within 30 s"
    return 1
  fi
  [[ $reply != -* ]]
}

# request WORD...: makes one attempt, and records any error.
request() {
  attempt "$@" && return
  say "$1: $reply" >>"$work/errors"
  [[ $reply == -* ]] || "${system}_connect" || exit
  return 1
}

# Waits $1 seconds without starting a process, and fails once the clients are to stop.
pace() {
  read -r -t "$1" -u 4 || true
  [ ! -e "$work/stop" ] && kill -0 $$ 2>/dev/null
}

# Prints a line for each acknowledged INCR: the microseconds since the previous one, and the new value.
count() {
  local last=${EPOCHREALTIME//[!0-9]/} now
  while pace 0.002; do
    "$send" INCR "$counter" || continue
    now=${EPOCHREALTIME//[!0-9]/}
    say $((now - last)) "${reply#:}"
    last=$now
  done
}

# Prints each job whose RPUSH was acknowledged.
produce() {
  local job=0
  while pace 0.005; do
    job=$((job + 1))
    if "$send" RPUSH "$queue" "$job"; then say "$job"; fi
  done
}

# Prints each job that it receives. It ends when the producer has ended and the queue is empty.
consume() {
  local last=""
  while [ -z "$last" ] && kill -0 $$ 2>/dev/null; do
    [ ! -e "$work/produced-all" ] || last=yes
    if "$send" BLPOP "$queue" 0.5 && [ "$reply" = "*2" ]; then
      read_lines 4 && say "$reply"
      last=""
    fi
  done
}

# Prints each message whose PUBLISH was acknowledged. It then repeats the message "end" until the subscriber has one, so
# that no message counts as lost while it is still in flight.
publish() {
  local message=0
  while pace 0.005; do
    message=$((message + 1))
    if "$send" PUBLISH "$channel" "$message"; then say "$message"; fi
  done
  within "$patience_s" publish_end || true
}

# Succeeds once no further "end" is needed.
publish_end() {
  if [ -e "$work/received-all" ] || [ -e "$work/give-up" ] || ! kill -0 $$ 2>/dev/null; then return 0; fi
  "$send" PUBLISH "$channel" end
  return 1
}

subscribe() {
  until "$send" SUBSCRIBE "$channel" && read_lines 5; do pace 0.1 || exit 0; done
}

# Prints each message that it receives before "end".
listen() {
  subscribe
  touch "$work/subscribed"
  until [ -e "$work/produced-all" ] || ! kill -0 $$ 2>/dev/null; do
    if ! read -r -t 0 -u 3; then
      pace 0.01 || true
    elif ! read_lines 7; then
      exec 3<&-  # The next SUBSCRIBE fails, so the retry policy records the lost connection and reconnects.
      subscribe
    elif [ "$reply" = end ]; then
      break
    else
      say "$reply"
    fi
  done
  touch "$work/received-all"
}

# start_client FUNCTION FILE
start_client() {
  : >"$work/$2"
  (trap '' INT HUP PIPE; exec 4<>"$work/idle"; "${system}_connect"; "$1") >>"$work/$2" &
}

start_clients() {
  local number
  for number in $(seq "$counting_clients"); do
    start_client count "count$number"
    writers+=($!)
  done
  start_client produce produced
  writers+=($!)
  start_client consume consumed
  start_client listen received
  within "$patience_s" test -e "$work/subscribed" || fail "could not subscribe within $patience_s s; the logs: $logs"
  start_client publish published
  writers+=($!)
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

redraft_has_ended() { ! running "$1" >/dev/null && ! in_use "$1" && ! in_use $(($1 + 10000)); }

has_joined() { [ "$(cli "$1" PING)" = PONG ] && [[ $(cli "$1" INFO raft) == *raft_leader_addr:127.* ]]; }

# Succeeds if another node leads than the one on port $1.
leads_instead() { leads $((7001 + ($1 - 7000) % 3)) || leads $((7001 + ($1 - 6999) % 3)); }

make_leader() { leads "$1" || { cli "$1" CLUSTER FAILOVER >/dev/null; sleep 0.1; leads "$1"; }; }

# Lets the node lead whose turn is $1, counted from 0, and sets `victim` and `victim_pid`.
redraft_prepare_victim() {
  victim=$((7001 + $1 % 3))
  within 30 make_leader "$victim" ||
    fail "the node on port $victim did not become leader within 30 s; the logs: $logs"
  victim_pid=$(running "$victim") || fail "the node on port $victim has ended; its log: cluster/$victim/log"
}

# Starts the node that was killed or shut down. Ctrl-C must not reach it before it has left this process group.
redraft_recover() {
  [ -n "$killed" ] || return 0
  within 20 redraft_has_ended "$killed" || fail "the node on port $killed did not end within 20 s"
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
  sleep "$hang_s"
  kill -CONT "$2"
  hung=""
}

# strike LABEL FAULT TURN: lets the leader fail, and prints the longest time between two acknowledgements of a counting
# client.
strike() {
  local victim victim_pid client before=() pause
  "${system}_prepare_victim" "$3"
  sleep 1
  for client in $(seq "$counting_clients"); do before[client]=$(lines "$work/count$client"); done
  "$2" "$victim" "$victim_pid"
  [ -z "$killed" ] || within 20 "${system}_has_ended" "$victim" ||
    fail "the node on port $victim did not end within 20 s"
  for client in "${!before[@]}"; do
    within "$patience_s" has_lines "$work/count$client" $(($(lines "$work/count$client") + 2)) ||
      fail "the clients did not resume within $patience_s s; the logs: $logs"
  done
  pause=$(for client in "${!before[@]}"; do tail -n +$((before[client] + 1)) "$work/count$client"; done | longest_ms)
  say "$1 the leader on port $victim, clients paused for $pause ms, errors so far: $(lines "$work/errors")"
  "${system}_recover"
}

# Lets the leader whose turn is $1 run for a tenth of the time, and prints how long it stays the leader.
slow_down() {
  local victim victim_pid began period
  redraft_prepare_victim "$1"
  sleep 1
  hung=$victim_pid began=${EPOCHREALTIME//[!0-9]/}
  for ((period = 0; period < 10 * patience_s; period++)); do
    kill -STOP "$hung"
    sleep 0.09
    if ((period % 3 == 0)) && leads_instead "$victim"; then break; fi
    kill -CONT "$hung"
    sleep 0.01
  done
  kill -CONT "$hung"
  hung=""
  ((period < 10 * patience_s)) || fail "the slow leader on port $victim has not handed over; the logs: $logs"
  say "slow:    throttled the leader on port $victim, it handed over after" \
    "$(((${EPOCHREALTIME//[!0-9]/} - began) / 1000)) ms, errors so far: $(lines "$work/errors")"
}

# crash_and_hang CRASHES
crash_and_hang() {
  local number
  for number in $(seq "$1"); do strike "crash $number: killed" crash $((number - 1)); done
  strike "hang:    stopped" hang 0
}

# Reads the lines of counting clients, and prints their longest pause.
longest_ms() { awk '$1 > longest { longest = $1 } END { print int(longest / 1000) }'; }

# lost SENT RECEIVED: counts the lines that only the first file has.
lost() { comm -23 <(sort "$work/$1") <(sort -u "$work/$2") | wc -l; }

# doubled RECEIVED
doubled() { sort "$work/$1" | uniq -d | wc -l; }

# arrived_in_order SENT RECEIVED
arrived_in_order() { [ "$(<"$work/$1")" = "$(<"$work/$2")" ]; }

# Prints the results. Fails unless every write ran exactly once, every job and message arrived once and in order, and no
# client saw an error or lost its connection.
report() {
  local acknowledged stored errors
  acknowledged=$(lines "$work"/count*)
  stored=$(cli "$proxy" GET "$counter") || stored="no reply"
  errors=$(lines "$work/errors")
  say "messages: $(lines "$work/published") acknowledged, $(lines "$work/received") received," \
    "$(lost published received) lost, $(doubled received) received twice"
  say "counter: $acknowledged increments acknowledged, ${stored:-0} stored"
  say "queue:   $(lines "$work/produced") jobs acknowledged, $(lines "$work/consumed") received," \
    "$(lost produced consumed) lost, $(doubled consumed) received twice"
  say "errors:  $errors"
  sort "$work/errors" | uniq -c
  if [ "$acknowledged" != "$stored" ] || [ "$errors" != 0 ] ||
    ! arrived_in_order produced consumed || ! arrived_in_order published received
  then fail "the clients noticed a fault; the logs: cluster/700?/log"; fi
  say "every write ran exactly once, and no client saw an error"
}

remove_keys() { [[ $(cli "$proxy" DEL "$counter" "$queue") =~ ^[0-9]+$ ]]; }

redraft_clean_up() {
  (redraft_recover) || true
  stop_clients
  rm -r "$work"
  within 20 remove_keys || fail "could not delete the keys $counter and $queue"
}

# begin_run SYSTEM LOGS
begin_run() {
  system=$1 logs=$2 work=$(mktemp -d) writers=() killed="" hung=""
  trap end_run EXIT
  trap 'exit 130' INT
  trap 'exit 143' TERM HUP PIPE
  mkfifo "$work/idle"
  : >"$work/errors"
}

end_run() {
  trap '' INT TERM HUP PIPE
  trap - EXIT
  touch "$work/stop" "$work/give-up"
  [ -z "$hung" ] || kill -CONT "$hung"
  "${system}_clean_up"
}

require_cluster() {
  local port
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
}

# demo CRASHES
demo() {
  local turn
  require_cluster
  begin_run redraft "cluster/700?/log"
  say "$counting_clients clients increment a counter and 2 work a queue at the proxy on port $proxy. None retries."
  say "1 more publishes numbered messages, and 1 subscribes to them."
  start_clients
  crash_and_hang "$1"
  slow_down 1
  for turn in 0 1 2; do strike "restart: shut down" shut_down "$turn"; done
  stop_clients
  report
}

#!/usr/bin/env bash
# machine.bash HOST COMMAND... stands in for ssh. The command sees the machine's own folders below $MACHINES, and there
# is a user redraft. Under the name systemctl, this script starts a unit's program as that user.
set -euo pipefail

if [ "${0##*/}" = systemctl ]; then
  [ "$1" = restart ] || exit 0
  read -r -a start < <(sed -n 's|^ExecStart=/usr/bin/||p' "$UNITS/$2.service")
  setpriv --reuid redraft --regid redraft --init-groups "${start[@]}" </dev/null >/var/log/redraft/output 2>&1 &
  for _ in {1..600}; do
    grep -qs 'Ready to accept\|waiting for' /var/log/redraft/*.log && exit 0
    sleep 0.1
  done
  cat /var/log/redraft/* >&2
  exit 1
fi

root=$MACHINES/$1
shift
# shellcheck disable=SC2016
exec unshare --mount bash -ec 'for name in etc var/lib var/log run mnt; do mount --bind "$0/$name" "/$name"; done
  [ "$1" != sudo ] || shift
  exec "$@"' "$root" "$@"

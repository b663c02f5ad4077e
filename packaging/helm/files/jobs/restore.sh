#!/bin/sh -e
# Restores SOURCE into all StatefulSets, or into the one that was shard number SHARD.
if [ "${SOURCE%/}" = /backup ]; then
  SOURCE=$(find /backup -maxdepth 1 -name 'redraft-*Z' | sort | tail -1)
  [ -n "$SOURCE" ] || { echo "/backup has no backup" >&2 && exit 1; }
fi
echo "Restoring $SOURCE"
# shellcheck disable=SC2086  # the options are several words
set -- "$SOURCE" --yes --timeout 3600 ${TO_TIME:+--to-time "$TO_TIME"} $OPTIONS
# The value `replicas` decides the size of the groups, whatever the source had. Release 0.4.0 does not compare them.
if redraft-admin restore --help | grep -q -e --voters; then set -- "$@" --voters "$REPLICAS"; fi

# An empty node that met a member before the last volume was lost keeps trying to join. After a restart it waits.
prepare() (
  for pod in $(pods_of "$@"); do
    await_pods "$pod"
    if cli "$pod" INFO raft | grep -q '^raft_role:joining'; then
      echo "Restarting $pod, which has no data and tries to join a cluster"
      cli "$pod" SHUTDOWN NOSAVE NOW FORCE
      until cli "$pod" INFO raft 2>/dev/null | grep -q '^raft_role:'; do sleep 1; done
    fi
  done
)

# shellcheck disable=SC2086  # a word for each StatefulSet
if [ "$SHARD" = 0 ]; then
  prepare $STATEFUL_SETS
  admin "${STATEFUL_SETS%% *}-1" restore "$@" --nodes "$(first_addresses $STATEFUL_SETS)"
  exit
fi

# Shards may be numbered in another order than the StatefulSets, so a pod of another shard is asked for the address.
# shellcheck disable=SC2086
for survivor in $(pods_of $STATEFUL_SETS); do
  lost=$(cli "$survivor" INFO shards | grep "^shard$SHARD:" | grep -Eo "[a-z0-9-]+-[0-9]\.$DOMAIN" | sed -n 1p)
  lost=${lost%-[0-9]."$DOMAIN"}
  if [ -n "$lost" ] && [ "$lost" != "${survivor%-*}" ]; then
    prepare "$lost"
    admin "$survivor" shard restore "$SHARD" "$@" --nodes "$(first_addresses "$lost")"
    exit
  fi
done
echo "No pod of another shard knows shard $SHARD" >&2
exit 1

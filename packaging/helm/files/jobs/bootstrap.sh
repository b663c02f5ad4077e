#!/bin/sh -e
# Bootstraps the StatefulSets in NEW, unless they have data or are shards that have lost their data.
# shellcheck disable=SC2046,SC2086  # a word for each StatefulSet and each pod
if ! redraft-server --help | grep -q '^  --bootstrap '; then
  echo "This release of redraft bootstraps by itself"
  exit 0
fi
for set in $FOUNDED; do NEW=$(echo " $NEW " | sed "s/ $set / /" | xargs); done
if [ -z "$NEW" ]; then
  echo "All shards were bootstrapped before"
  exit 0
fi

# Volumes can outlive a release, so the cluster is new only if every pod waits for data.
is_new_cluster() (
  [ "$NEW" = "$STATEFUL_SETS" ] || exit 1
  for pod in $(pods_of $NEW); do
    until info=$(cli "$pod" INFO persistence raft) && echo "$info" | grep -q '^loading:0'; do sleep 1; done
    echo "$info" | grep -q '^raft_role:waiting' || exit 1
  done
)

await_pods $(pods_of $NEW)
is_new_cluster || set -- --new-shards
admin "${STATEFUL_SETS%% *}-1" bootstrap --nodes "$(first_addresses $STATEFUL_SETS)" --timeout 600 "$@"

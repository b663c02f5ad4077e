#!/bin/sh -e
# Removes the members whose pods Kubernetes is about to delete, because their ordinals are above REPLICAS.
for set in $STATEFUL_SETS; do
  members=""
  for pod in $(pods_of "$set"); do
    if members=$(admin "$pod" member list); then break; fi
  done
  # A shard that is down or does not exist yet must not block an upgrade that takes no pod from it.
  if [ -z "$members" ] && { [ -n "$SHRINKS" ] || getent hosts "$set-$((REPLICAS + 1)).$DOMAIN"; }; then
    echo "Cannot lower replicas, because no pod of $set lists its members" >&2
    exit 1
  fi
  for id in $(seq 7 -1 $((REPLICAS + 1))); do
    case $members in *" $set-$id.$DOMAIN:6379 "*) admin "$pod" member remove --yes "$set-$id.$DOMAIN:6379" ;; esac
  done
done

#!/bin/sh -e
# The start of every job's script.

# admin POD ARGUMENT... and cli POD ARGUMENT... run redraft-admin and redis-cli against a pod.
# shellcheck disable=SC2086  # the options are several words
admin() (pod=$1 && shift && redraft-admin -h "$pod.$DOMAIN" $CONNECTION_OPTIONS "$@")
# shellcheck disable=SC2086
cli() (pod=$1 && shift && timeout 10 redis-cli -e -h "$pod.$DOMAIN" $CONNECTION_OPTIONS "$@")

# pods_of STATEFUL_SET...
pods_of() (for set in "$@"; do seq -f "$set-%g" "$REPLICAS"; done)

# first_addresses STATEFUL_SET...: prints the list for --nodes.
first_addresses() { printf "%s-1.$DOMAIN:6379\n" "$@" | paste -sd,; }

# await_pods POD...: waits until each answers. A new pod's name can take a DNS cache's lifetime to resolve.
await_pods() (
  for pod in "$@"; do
    reported=""
    until reason=$(cli "$pod" INFO server 2>&1); do
      [ "$reason" = "$reported" ] || echo "Waiting for $pod: $reason"
      reported=$reason
      sleep 1
    done
  done
)

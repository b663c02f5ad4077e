#!/bin/sh -e
# Divides the slots once all shards have joined.
first=${STATEFUL_SETS%% *}-1
until [ "$(admin "$first" shard list | grep -c '^[0-9]')" -ge "$(echo "$STATEFUL_SETS" | wc -w)" ]; do sleep 1; done
admin "$first" shard rebalance

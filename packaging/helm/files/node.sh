#!/bin/sh -e
# Starts a node. The secrets go to a file in memory, so that they do not show in the list of processes.
quoted() { printf %s "$1" | od -An -v -tx1 | tr -d '\n' | sed 's/ /\\x/g'; }
# The image may be older than the chart.
known() { redraft-server --help | grep -q -e "^  --$1 "; }

umask 0077
[ -n "$ZONE" ] || [ ! -e /run/redraft/zone ] || ZONE=$(cat /run/redraft/zone)
{
  # The release's configuration comes after these lines, and so overrides them.
  if [ -n "$ZONE" ] && known availability-zone; then echo "availability-zone $ZONE"; fi
  if [ "$NODE_ID" -le "${ARCHIVING_NODES:-0}" ]; then echo 'archive-dir /archive'; fi
  if known bootstrap; then echo 'bootstrap no'; fi
  if [ -n "$PROXY_SECRET" ] && known proxy-secret; then printf 'proxy-secret "%s"\n' "$(quoted "$PROXY_SECRET")"; fi
  printf 'include %s\nnode-id %s\nrequirepass "%s"\ncluster-secret "%s"\n' /etc/redraft/conf/redraft.conf \
    "$NODE_ID" "$(quoted "$REDISCLI_AUTH")" "$(quoted "$CLUSTER_SECRET")"
} >/run/redraft/redraft.conf
if known machine-name; then set -- --machine-name "$MACHINE_NAME"; fi
exec redraft-server /run/redraft/redraft.conf --dir /data "$@"

#!/bin/sh -e
# Any node can serve a backup, so the job tries one after another.
file=/backup/redraft-$(date -u +%Y-%m-%dT%H%M%SZ)
for pod in $(pods_of "${STATEFUL_SETS%% *}" | tac); do
  if admin "$pod" backup "$file.partial"; then break; fi
done
redraft-admin verify "$file.partial"
# A restore takes the newest backup that has its final name.
mv "$file.partial" "$file"
sync /backup
find /backup -maxdepth 1 -name 'redraft-*' -mtime "+$KEEP_DAYS" -exec rm -r {} +

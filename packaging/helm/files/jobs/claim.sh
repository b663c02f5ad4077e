#!/bin/sh -e
# Most storage classes bind a claim only when a pod uses it. Without this pod, `helm install --wait` would wait for the
# first backup.
[ -w /backup ] || { echo "User $(id -u) cannot write to the volume for backups" >&2 && exit 1; }

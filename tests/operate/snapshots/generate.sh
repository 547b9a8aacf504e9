#!/usr/bin/env bash
# Writes the fixture of a snapshot format: a throwaway cluster with one Secret. Its keys protect nothing.
# Run it once for each new format version, and keep the older fixtures.
#
#     generate.sh PINTLE tests/operate/snapshots/format-1.snapshot
set -euo pipefail
pintle=$1 fixture=$2
work=$(mktemp -d)
"$pintle" up --no-node --data-dir "$work/data" --api-port 26443 --store-port 22379 >"$work/log" 2>&1 &
server=$!
trap 'kill "$server"; wait "$server"; rm -rf "$work"' EXIT
until grep -q 'is ready' "$work/log"; do
    kill -0 "$server"
    sleep 0.2
done
kubectl --kubeconfig "$work/data/admin.kubeconfig" create secret generic fixture --from-literal=word=kept
"$pintle" snapshot save --data-dir "$work/data" "$fixture"

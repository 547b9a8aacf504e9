#!/bin/sh
# Starts the store whose programs are in the directory $1, and reads a key back.
# This is process 1 of new PID and network namespaces, so the store ends with it.
set -eu
ip link set lo up
"$1/etcd" &
"$1/etcdctl" --dial-timeout=60s --command-timeout=60s put foo bar
test "$("$1/etcdctl" --command-timeout=60s get foo --print-value-only)" = bar

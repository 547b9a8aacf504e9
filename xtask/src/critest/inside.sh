#!/bin/bash
# inside.sh CRITEST RUNTIME...: runs a runtime and critest, as the first process of new namespaces, in the run's directory.
set -eu
critest=$1
shift
mount -t tmpfs tmpfs /run
# The mounts were made private first, so nothing propagates to the host.
mount --make-rshared /
# Arguments that start with ./ become absolute.
"${@/#.\//$PWD/}" >runtime.log 2>&1 &
runtime=$!
until [ -S /run/cri.sock ]; do
    kill -0 "$runtime"
    sleep 0.2
done
# Not the last command, so that this shell stays to reap orphans.
TMPDIR=$PWD/tmp "$critest" --runtime-endpoint unix:///run/cri.sock --image-endpoint unix:///run/cri.sock \
    --runtime-service-timeout 60s --ginkgo.no-color --ginkgo.json-report report.json || true
kill "$runtime"

#!/bin/sh
# The steps that the scripts beside this file share. $PINTLE is the binary; the working directory is the test's.
set -eu
exec 2>&1
command=$1
shift
case $command in
up) # DIRECTORY [FLAG...]: starts a cluster, and prints why if it does not come up.
  directory=$1
  shift
  echo "$directory" >>directories
  : >out
  "$PINTLE" up --node-name=one --data-dir "$directory" "$@" >>out 2>>log </dev/null &
  process=$!
  for _ in $(seq 2400); do
    if grep -q -e ' is ready after ' -e ' is NotReady until ' out; then
      echo "$process" >pid
      cp "$directory/admin.kubeconfig" kubeconfig
      exec "$PINTLE" image import --data-dir "$directory" image.tar >/dev/null
    fi
    kill -0 "$process" 2>/dev/null || break
    sleep 0.1
  done
  tail -n 1 log
  exit 1
  ;;
purged) # Filters the output of a purge, so that it reads the same before and after the first scheduled snapshot.
  sed -E 's/^removed the cluster from (.*); kept snapshots$/removed \1/; s/, snapshots$//'
  ;;
stop) # Stops the process; pods keep running.
  kill "$(cat pid)"
  timeout 60 tail --pid="$(cat pid)" --sleep-interval=0.05 -f /dev/null
  ;;
web) # NAME [POD SPEC]: a pod that responds with its name on port 80, behind a Service of that name.
  kubectl wait --for=create serviceaccount/default --timeout=180s >/dev/null
  kubectl run "$1" --image=localhost/busybox:1 --override-type=strategic \
    --overrides="{\"spec\": {\"terminationGracePeriodSeconds\": 1${2:+, $2}}}" \
    -- sh -c "echo $1 >/tmp/index.html; exec httpd -f -h /tmp" >/dev/null
  kubectl expose pod "$1" --port=80 --type=NodePort >/dev/null
  kubectl wait --for=condition=Ready "pod/$1" --timeout=180s >/dev/null
  ;;
get) # POD SERVICE [SECONDS]: a request from a pod to a Service by its name.
  kubectl exec "$1" -- timeout "${3:-2}" wget -qO- "http://$2.default.svc.cluster.local"
  ;;
api) # POD: connections from a pod to the API server, often enough to meet every endpoint.
  kubectl exec "$1" -- sh -c 'for i in 1 2 3 4 5 6 7 8; do timeout 2 nc 10.96.0.1 443 -e true || exit; done'
  ;;
clean) # cgroups are shared with the machine that runs the tests.
  sort -u directories | while read -r directory; do
    "$PINTLE" down --data-dir "$directory" >/dev/null 2>&1 || true
  done
  ;;
*) exit 2 ;;
esac

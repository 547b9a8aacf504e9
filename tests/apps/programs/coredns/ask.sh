# shellcheck shell=bash
for node in one two; do
  kubectl exec "$(web_pod "$node")" -- getent hosts "$1" only-in-coredns.test | awk '{ print $2 }' | xargs
done

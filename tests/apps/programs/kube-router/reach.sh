# shellcheck shell=bash
# Prints which client reaches which web server, on its own machine and on the other.
for client in friend stranger; do
  for node in one two; do
    address=$(field "pod/$(web_pod "$node")" '{.status.podIP}')
    kubectl exec "$client" -- curl -sm2 "$address:8080" 2>/dev/null || echo "$client is refused"
  done
done

# shellcheck shell=bash
# Pods see each other's addresses, and a Service answers.
client=$(web_pod one)
kubectl exec "$client" -- curl -sSm5 "$(field "pod/$(web_pod two)" '{.status.podIP}'):8080/cgi-bin/client" |
  diff - <(field "pod/$client" '{.status.podIP}')
kubectl exec "$client" -- curl -sSm5 web | cut -d' ' -f1

# shellcheck shell=bash
# Both machines answer at a node port, and a pod finds and reaches the Service.
for try in $(seq 20); do get "10.99.0.1:30080/?$try"; done | sort -u
kubectl exec "$(web_pod two)" -- curl -sSm5 web | cut -d' ' -f1

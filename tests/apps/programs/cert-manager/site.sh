# shellcheck shell=bash
get --insecure https://10.99.0.1:30015/roots/0 >pebble.crt
get --cacert pebble.crt --resolve "$1:443:10.99.0.1" "https://$1/"
kubectl get pods,services,ingresses --selector=acme.cert-manager.io/http01-solver --output=name

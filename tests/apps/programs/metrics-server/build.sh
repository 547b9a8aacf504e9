# shellcheck shell=bash
go_program sigs.k8s.io/metrics-server/cmd/metrics-server /metrics-server
manifests sigs.k8s.io/metrics-server manifests
image metrics-server/metrics-server:v0.9.2 65534 /metrics-server

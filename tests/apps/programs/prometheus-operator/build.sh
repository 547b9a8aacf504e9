# shellcheck shell=bash
conda prometheus=2.34.0
go_program github.com/prometheus-operator/prometheus-operator/cmd/operator /usr/bin/operator
go_program github.com/prometheus-operator/prometheus-operator/cmd/prometheus-config-reloader /usr/bin/prometheus-config-reloader
go_program k8s.io/kube-state-metrics/v2 /kube-state-metrics
manifests github.com/prometheus-operator/prometheus-operator bundle.yaml example/rbac/prometheus
manifests k8s.io/kube-state-metrics/v2 examples/standard
image prometheus-operator/prometheus-operator:v0.95.2 65534 operator
image prometheus-operator/prometheus-config-reloader:v0.95.2 65534 prometheus-config-reloader
image prometheus/prometheus:v2.34.0 65534 prometheus
image kube-state-metrics/kube-state-metrics:v2.21.0 nobody /kube-state-metrics --port=8080 --telemetry-port=8081

# shellcheck shell=bash
go_program github.com/bitnami/sealed-secrets/cmd/controller /usr/local/bin/controller
go_program github.com/bitnami/sealed-secrets/cmd/kubeseal /usr/local/bin/kubeseal
conda kubernetes-helm=4.2.0
manifests github.com/bitnami/sealed-secrets helm/sealed-secrets
image bitnami/sealed-secrets-controller:0.39.0 1001 controller

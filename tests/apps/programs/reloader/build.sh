# shellcheck shell=bash
go_program github.com/stakater/Reloader /manager
manifests github.com/stakater/Reloader deployments/kubernetes/reloader.yaml
image stakater/reloader:v1.4.25 65532:65532 /manager

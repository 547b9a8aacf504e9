# shellcheck shell=bash
go_module=$recipe/src
go_program github.com/open-policy-agent/gatekeeper/v3 /manager
manifests github.com/open-policy-agent/gatekeeper/v3 deploy/gatekeeper.yaml
image openpolicyagent/gatekeeper:v3.23.1 65532:65532 /manager

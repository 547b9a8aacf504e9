# shellcheck shell=bash
go_program github.com/rancher/local-path-provisioner /usr/bin/local-path-provisioner
manifests github.com/rancher/local-path-provisioner deploy/local-path-storage.yaml
# Its helper pod needs only a shell.
sed -i 's|docker.io/library/busybox|debian:13|' "$out/files/local-path-storage.yaml"
image rancher/local-path-provisioner:v0.0.37
image library/notes:test

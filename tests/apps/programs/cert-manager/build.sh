# shellcheck shell=bash
debian pebble openssl
go_program ./cert-manager /usr/bin/cert-manager
manifests github.com/cert-manager/cert-manager deploy/crds
image pebble:1
image cert-manager:1 1000 cert-manager

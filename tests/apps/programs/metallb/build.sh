# shellcheck shell=bash
go_program go.universe.tf/metallb/controller /controller
go_program go.universe.tf/metallb/speaker /speaker
manifests go.universe.tf/metallb config/manifests/metallb-native.yaml
image metallb/controller:v0.16.2 '' /controller
image metallb/speaker:v0.16.2 '' /speaker

# shellcheck shell=bash
debian iptables ipset conntrack
go_module=$recipe/src
go_program github.com/cloudnativelabs/kube-router/v2/cmd/kube-router /usr/bin/kube-router
image cloudnativelabs/kube-router:v2.12.1 '' kube-router

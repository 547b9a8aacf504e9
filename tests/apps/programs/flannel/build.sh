# shellcheck shell=bash
debian iptables nftables containernetworking-plugins
# Its UDP backend is written in C.
cgo=1 go_program github.com/flannel-io/flannel /opt/bin/flanneld
manifests github.com/flannel-io/flannel Documentation/kube-flannel.yml
go_module=$recipe/src go_program github.com/containernetworking/plugins/plugins/meta/flannel /flannel
cp -r "$image/usr/lib/cni" "$out/files/plugins"
image flannel-io/flannel:v0.28.4
image flannel-io/flannel-cni-plugin:v1.9.1-flannel1

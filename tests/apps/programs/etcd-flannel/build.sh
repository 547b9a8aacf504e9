# shellcheck shell=bash
debian iptables nftables
# Its UDP backend is written in C.
cgo=1 go_program github.com/flannel-io/flannel /usr/local/bin/flanneld

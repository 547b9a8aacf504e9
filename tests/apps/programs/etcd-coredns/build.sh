# shellcheck shell=bash
conda coredns=1.8.4
debian bind9-dnsutils

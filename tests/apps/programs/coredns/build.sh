# shellcheck shell=bash
conda coredns=1.8.4
image coredns:1

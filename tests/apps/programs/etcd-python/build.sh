# shellcheck shell=bash
debian python3-etcd

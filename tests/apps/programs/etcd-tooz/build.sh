# shellcheck shell=bash
pypi tooz==9.2.0 etcd3gw==2.8.0

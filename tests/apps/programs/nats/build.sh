# shellcheck shell=bash
debian nats-server
pypi nats-py==2.11.0
image library/nats:test

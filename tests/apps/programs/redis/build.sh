# shellcheck shell=bash
debian redis-server
image library/redis:test

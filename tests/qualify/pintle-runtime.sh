#!/bin/sh
# Gives the packaged binary the command line of the standalone runtime, which the CRI tests start.
[ "$1" = pintle-shim ] || set -- runtime "$@"
exec "${0%/*}/../root/usr/bin/pintle" "$@"

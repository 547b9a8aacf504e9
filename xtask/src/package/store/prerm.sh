#!/bin/sh
# Stops the member before its program is removed. During an upgrade it keeps running.
set -eu
if [ "$1" = remove ] && [ -z "${DPKG_ROOT:-}" ] && [ -d /run/systemd/system ]; then
  systemctl stop pintle-etcd.service || true
fi

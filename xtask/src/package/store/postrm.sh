#!/bin/sh
# Even a purge keeps the data, and the user who owns it.
set -eu
root=${DPKG_ROOT:-}
units=$root/etc/systemd/system

if [ "$1" = purge ]; then
  if [ ! -f "$units/pintle-etcd.service" ]; then
    rm -f "$units/multi-user.target.wants/pintle-etcd.service"
  fi
  echo "The member's data is kept, by default in /var/lib/pintle-etcd."
fi
if [ -z "$root" ] && [ -d /run/systemd/system ]; then
  systemctl daemon-reload || true
fi

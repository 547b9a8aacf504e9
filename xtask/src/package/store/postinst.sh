#!/bin/sh
# Creates the user and the data directory. It starts no new member, which would found a cluster of its own.
set -eu
[ "$1" = configure ] || exit 0
root=${DPKG_ROOT:-}
name=pintle-etcd
data=/var/lib/$name

account() {
  if [ -n "$root" ]; then grep "^$name:" "$root/etc/passwd"; else getent passwd $name; fi
}

if ! account >/dev/null; then
  useradd ${root:+--prefix "$root"} --system --user-group --no-log-init \
    --no-create-home --home-dir $data --shell /usr/sbin/nologin $name
fi
if [ ! -e "$root$data" ]; then
  install -d -m 700 -o "$(account | cut -d: -f3)" -g "$(account | cut -d: -f4)" "$root$data"
fi

if [ -z "$root" ] && [ -d /run/systemd/system ]; then
  systemctl daemon-reload || true
  if [ -n "${2:-}" ] && { [ ! -x /usr/sbin/policy-rc.d ] || /usr/sbin/policy-rc.d $name restart; }; then
    # dpkg must not wait for a quorum.
    systemctl try-restart --no-block $name.service || true
  fi
fi

if [ -f "$root/etc/systemd/system/$name.service" ]; then
  echo "/etc/systemd/system/$name.service overrides the unit of this package."
elif [ -z "${2:-}" ]; then
  echo "To start a member, edit /etc/default/$name and run: systemctl enable --now --no-block $name"
  if [ -d "$root/var/lib/etcd" ]; then
    echo "The keys in /var/lib/etcd are not carried over: see /usr/share/doc/$name/store-install.md"
  fi
fi

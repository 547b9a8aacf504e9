#!/bin/sh
# For tests.rs: installs, upgrades and purges the packages of this directory in a scratch root.
set -eu
export LC_ALL=C PATH="$PATH:/usr/sbin:/sbin"

scratch() {
  dpkg --root="$PWD/root" --log=log --force-script-chrootless,depends,not-root "$@" >output 2>&1
}

mkdir -p root/etc root/var/lib/dpkg root/var/lib/etcd
touch root/etc/passwd root/etc/group root/var/lib/dpkg/status
# Only root can give a directory to a new user.
[ "$(id -u)" = 0 ] || echo "pintle-etcd:x:$(id -u):$(id -g):::" >root/etc/passwd
echo theirs >root/var/lib/etcd/keys

install -d other/DEBIAN
for name in etcd etcd-client etcd-server; do
  printf 'Package: %s\nVersion: 3\nArchitecture: all\nMaintainer: x\nDescription: x\n' $name >other/DEBIAN/control
  dpkg-deb --build other other.deb >&2
  scratch --install other.deb
  if scratch --install pintle-etcd_*.deb; then exit 1; fi
  grep -q "conflicts with $name" output
  scratch --remove $name
done

scratch --install pintle_*.deb pintle-etcd_*.deb
grep -q 'not carried over' output
stat -c %a root/var/lib/pintle-etcd
echo ours >root/var/lib/pintle-etcd/keys
echo ETCD_NAME=edited >root/etc/default/pintle-etcd
scratch --install pintle-etcd_*.deb
scratch --remove pintle-etcd
cat root/etc/default/pintle-etcd
scratch --purge pintle-etcd
test ! -e root/usr/bin/etcd
grep -q "^pintle-etcd:[^:]*:$(stat -c %u:%g root/var/lib/pintle-etcd):" root/etc/passwd
cat root/var/lib/pintle-etcd/keys root/var/lib/etcd/keys

#!/bin/bash
# inside.sh WAY: follows README as the user of the system that system.sh has made. It starts as root.
set -euo pipefail
cd /home/you/pintle

# The Nth shell block under one of README's headings.
block() {
  awk -v heading="## $1" -v wanted="$2" '
    /^## / { inside = $0 == heading }
    /^```/ { is_code = inside && $0 == "```sh" && ++count == wanted; next }
    is_code' README.md
}

# Runs commands in a terminal of the user's.
as_user() {
  setpriv --reuid=you --regid=you --init-groups env -i HOME=/home/you USER=you LOGNAME=you \
    PATH=/home/you/.cargo/bin:/usr/local/bin:/usr/bin:/bin PINTLE_KUBECTL_MIRROR=http://127.0.0.1:8000 \
    bash -ec "$1" </dev/null
}

# In a network that leads nowhere.
offline() {
  /opt/busybox ip link set lo up
  /opt/busybox ip link add uplink type bridge
  /opt/busybox ip address add 192.0.2.10/24 dev uplink
  /opt/busybox ip link set uplink up
  /opt/busybox ip route add default via 192.0.2.1
  /opt/busybox httpd -p 127.0.0.1:8000 -h /opt/mirror
  as_user "$(block 'Run it' 1)" > >(tee /tmp/first) 2>&1 &
  until grep -qs 'is ready after' /tmp/first; do
    kill -0 $!
    sleep 1
  done
  local status=0
  as_user "$(block 'Run a pod' 1)" | tee /tmp/second || status=$?
  as_user "$(block 'Run a pod' 3)"
  ((status == 0))
  grep -qx bar /tmp/second
}

pods() {
  as_user 'cargo fetch --quiet'
  unshare --net "$0" offline
}

services() {
  find /etc/systemd /etc/rc?.d -type l | sort
}

gate() {
  mkdir -p /tmp/docker/DEBIAN
  printf '%s\n' 'Package: containerd.io' 'Version: 1' 'Architecture: all' 'Maintainer: Pintle' \
    "Description: stands for Docker's runtime" 'Conflicts: containerd, runc' >/tmp/docker/DEBIAN/control
  dpkg-deb --build /tmp/docker /tmp/docker.deb
  dpkg --install /tmp/docker.deb
  local before
  before=$(services)
  as_user 'cargo test' 2>&1 | tee /tmp/plain
  grep -q 'cargo xtask ci' /tmp/plain
  as_user "$(block 'Test it' 1)"
  du -sh target
  dpkg --status containerd.io | grep -x 'Status: install ok installed'
  diff <(echo "$before") <(services)
  diff /dev/null <(find /home/you ! -user you)
}

"$1"
echo "== $1 has passed"

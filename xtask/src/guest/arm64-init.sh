#!/usr/bin/bash
# Process 1 of the arm64 guest, which runs from its initramfs (see arm64.rs).
export PATH=/usr/sbin:/usr/bin HOME=/root

# pivot_root, which containers need, does not work in the initramfs' own mount.
if [[ ${1:-} != moved ]]; then
  mkdir /new && busybox mount --bind / /new && cd /new && busybox mount --move . / && exec chroot . /init moved
fi

mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mount -t devtmpfs devtmpfs /dev
mkdir /dev/pts && mount -t devpts devpts /dev/pts
ln -s /proc/self/fd /dev/fd
mount -t tmpfs tmpfs /run
echo 'root:x:0:0::/root:/bin/sh' >/etc/passwd
echo 'root:x:0:' >/etc/group
ip link set lo up
bash /job/quick-start.sh cluster
busybox poweroff -f

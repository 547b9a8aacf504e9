#!/bin/bash
# system.sh RELEASE WAY: makes a minimal Debian with a user and a clone of HEAD, and runs `inside.sh WAY` there.
# It runs in the checkout, with mount and PID namespaces of its own.
set -euo pipefail
root=$PWD/target/first-day/$1-$2
home=$root/home/you

rm -rf --one-file-system "$root"
mkdir -p "$root"
mmdebstrap --mode=root --variant=minbase --dpkgopt=force-unsafe-io \
  --include=build-essential,ca-certificates,git,sudo "$1" "$root"
chroot "$root" useradd --create-home --shell /bin/bash you
echo 'you ALL=(ALL) NOPASSWD: ALL' >"$root/etc/sudoers.d/you"
# It reaches the package registries in the way that this machine does.
cp /etc/hosts /etc/resolv.conf "$root/etc"
cp /etc/ssl/certs/ca-certificates.crt "$root/usr/local/share/ca-certificates/machine.crt"
chroot "$root" update-ca-certificates >/dev/null 2>&1

# This machine's toolchain, as rustup installs it for a user.
mkdir -p "$home/.cargo/bin" "$home/.rustup/toolchains"
cp "$(command -v rustup)" "$home/.cargo/bin"
for proxy in cargo cargo-clippy cargo-fmt clippy-driver rustc rustdoc rustfmt; do
  ln -s rustup "$home/.cargo/bin/$proxy"
done
toolchain=$(rustc --print sysroot)
cp -a "$toolchain" "$home/.rustup/toolchains"
printf 'version = "12"\ndefault_toolchain = "%s"\n' "${toolchain##*/}" >"$home/.rustup/settings.toml"
git clone --quiet --no-hardlinks . "$home/pintle"
chroot "$root" chown -R you:you /home/you

# None of these is on the user's PATH.
version=$(sed -n 's/^pub const GIT_VERSION: &str = "\(.*\)";$/\1/p' libs/kube/api/src/version.rs)
kubectl=$root/opt/mirror/$version/bin/linux/$(dpkg --print-architecture)/kubectl
install -D target/peers/bin/kubectl "$kubectl"
sha256sum "$kubectl" | cut -d' ' -f1 >"$kubectl.sha256"
install target/peers/bin/debian/busybox xtask/src/first_day/inside.sh "$root/opt"

# After a mere chroot, nothing could make a user namespace.
status=0
# shellcheck disable=SC2016 # The inner shell expands them.
unshare --mount bash -ec '
  mount --bind "$0" "$0"
  cd "$0"
  for name in dev proc sys; do mount --rbind "/$name" "$name"; done
  mount -t tmpfs -o mode=755 none run
  pivot_root . mnt
  umount --lazy /mnt
  exec env -i PATH=/usr/sbin:/usr/bin /opt/inside.sh "$1"' "$root" "$2" || status=$?
((status != 0)) || rm -rf --one-file-system "$root"
exit $status

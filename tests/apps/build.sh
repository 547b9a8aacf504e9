#!/bin/bash
# Usage: build.sh PROGRAM DIRECTORY
#
# Builds the images of programs/PROGRAM into DIRECTORY/PROGRAM, unless they are up to date. Each image is the Debian
# root that all programs share, and one layer, which the program's recipe fills with the functions of recipe.sh.
set -euo pipefail
suite=$(cd "$(dirname "$0")" && pwd)
program=$1

# Neither a mount nor a daemon that a package starts outlives the build.
[ $$ = 1 ] || exec unshare --mount --pid --mount-proc --fork --kill-child "$0" "$@"

mkdir -p "$2"
cd "$2"
umask 022
scratch=$(mktemp -d "$PWD/scratch.XXXXXX")
trap 'umount --quiet --lazy "$scratch/image" || true; rm -rf --one-file-system "$scratch"' EXIT

build_root() {
  mmdebstrap --quiet --mode=root --variant=apt --dpkgopt=force-unsafe-io \
    --dpkgopt='path-exclude=/usr/share/'{doc,locale,man}'/*' --aptopt='Acquire::Retries "3"' \
    --include=busybox,ca-certificates,curl,netbase,procps,python3-pip trixie "$scratch/root.tar"
  sha256sum <"$scratch/root.tar" | cut -d' ' -f1 >root.sha256
  mv "$scratch/root.tar" root.tar
}

exec 8>root.lock
flock 8
if [ ! -e root.tar ] || [ "$(cat root.stamp)" != "$(declare -f build_root)" ]; then
  build_root
  declare -f build_root >root.stamp
fi
flock --unlock 8

exec 8>"$program.lock"
flock 8
recipe=$suite/programs/$program
inputs=(root.sha256 "$suite/recipe.sh" "$recipe/build.sh")
# Sources that the recipe compiles are in its directory src.
[ ! -d "$recipe/src" ] || inputs+=("$recipe/src")
! grep -q '^go_program' "$recipe/build.sh" || inputs+=("$suite/go")
stamp=$(find "${inputs[@]}" -type f | sort | xargs -d '\n' cat | sha256sum)
[ "$(cat "$program/stamp" 2>/dev/null)" != "$stamp" ] || exit 0

root=$PWD/root.tar
root_digest=$(cat root.sha256)
out=$scratch/out
image=$scratch/image
mkdir -p "$scratch"/{lower,upper,work} "$image" "$out/files"
tar --extract --numeric-owner --file "$root" --directory "$scratch/lower"
# Packages reach their registries in the way that this machine does, but the layer does not keep that.
cp --remove-destination /etc/hosts /etc/resolv.conf "$scratch/lower/etc"
cp /etc/ssl/certs/ca-certificates.crt "$scratch/lower/machine.crt"
printf '#!/bin/sh\nexit 101\n' | install /dev/stdin "$scratch/lower/usr/sbin/policy-rc.d"
mount -t overlay -o "lowerdir=$scratch/lower,upperdir=$scratch/upper,workdir=$scratch/work" none "$image"
mount -t proc none "$image/proc"
mount -t tmpfs none "$image/var/lib/apt/lists"
mount -t tmpfs none "$image/var/cache"

# shellcheck source=tests/apps/recipe.sh
. "$suite/recipe.sh"
# shellcheck source=/dev/null
. "$recipe/build.sh"
write_images
echo "$stamp" >"$out/stamp"
rm -rf "$program"
mv "$out" "$program"

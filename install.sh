#!/bin/sh
# Installs Pintle from a URL that serves the files of `cargo xtask package`.
# The shell reads up to the closing brace before it runs anything, so a copy that is cut short does nothing.
{
  set -eu

  usage() {
    echo "Usage: install.sh [--store] [--dir DIR] [--replace] BASE_URL

Downloads the tarball for this machine, verifies it against BASE_URL/SHA256SUMS, and installs pintle.

  --store    Install only the store: etcd, etcdctl and etcdutl
  --dir DIR  Where the programs go [default: /usr/local/bin]
  --replace  Replace programs that are already there"
  }

  fail() {
    printf 'install.sh: %s\n' "$*" >&2
    exit 1
  }

  read_arguments() {
    package=pintle
    programs=pintle
    directory=/usr/local/bin
    may_replace=false
    base=
    while [ $# -gt 0 ]; do
      case $1 in
      --store)
        package=pintle-etcd
        programs="etcd etcdctl etcdutl"
        ;;
      --dir)
        [ $# -gt 1 ] || fail "--dir needs a directory"
        shift
        directory=$1
        ;;
      --dir=*) directory=${1#--dir=} ;;
      --replace) may_replace=true ;;
      -h | --help)
        usage
        exit
        ;;
      https://* | http://* | file://*)
        [ -z "$base" ] || fail "give only one base URL"
        base=${1%/}
        ;;
      *) fail "$1 is neither an option nor an https, http or file URL: see --help" ;;
      esac
      shift
    done
    [ -n "$base" ] || fail "the base URL is missing: see --help"
    case $directory in
    "" | -*) fail "--dir needs a directory" ;;
    # Shells expand no tilde in `--dir=~/bin`.
    \~*) fail "the shell has not expanded the ~ in $directory: write \$HOME instead" ;;
    esac
  }

  check_machine() {
    [ "$(uname -s)" = Linux ] || fail "Pintle needs Linux"
    for tool in curl gzip sha256sum tar; do
      command -v "$tool" >/dev/null || fail "$tool is not on PATH"
    done
    for program in $programs; do
      path=$directory/$program
      [ ! -d "$path" ] || fail "$path is a directory"
      # It may be the real etcd, or a server's binary, which `pintle upgrade` can roll back.
      if [ -e "$path" ] || [ -L "$path" ]; then
        $may_replace || fail "$path exists: pass --replace, or another --dir"
      fi
    done
  }

  download() {
    curl --fail --silent --show-error --globoff --location --proto-redir =https \
      --connect-timeout 30 --speed-time 60 --output "$downloads/$1" "$base/$1" ||
      fail "failed to download $1; nothing was installed"
  }

  # Sets `tarball` to the name of the verified file.
  download_and_verify() {
    case $base in
    http://*) echo "install.sh: warning: over http, the checksums can be altered together with the files" >&2 ;;
    esac
    download SHA256SUMS
    machine=$(uname -m)
    entry=$(grep -E "^[0-9a-f]{64}  $package-[0-9][0-9A-Za-z.+-]*-linux-$machine\.tar\.gz\$" "$downloads/SHA256SUMS") ||
      fail "SHA256SUMS lists no tarball of $package for $machine"
    [ "$(echo "$entry" | wc -l)" -eq 1 ] || fail "SHA256SUMS lists several tarballs of $package for $machine"
    tarball=${entry##* }
    download "$tarball"
    checksum=$(sha256sum <"$downloads/$tarball")
    [ "${checksum%% *}" = "${entry%% *}" ] || fail "$tarball does not match its checksum; nothing was installed"
  }

  # Unpacks beside the destination, so that each program appears by a rename, also while an older one runs.
  install_programs() {
    staging=$(mkdir -p "$directory" && mktemp -d "$directory/.pintle-install.XXXXXX") ||
      fail "failed to write to $directory: use sudo, or another --dir"
    tar -xzf "$downloads/$tarball" --no-same-owner --strip-components=1 -C "$staging" ||
      fail "failed to unpack $tarball; nothing was installed"
    for program in $programs; do
      "$staging/$program" --help </dev/null >"$downloads/output" 2>&1 ||
        fail "$program does not run on this machine; nothing was installed: $(cat "$downloads/output")"
      sync "$staging/$program"
    done
    for program in $programs; do
      mv -f "$staging/$program" "$directory/$program"
    done
    # Only now, since a message that cannot be written ends the script.
    for program in $programs; do
      printf 'installed %s from %s\n' "$directory/$program" "$tarball"
    done
  }

  read_arguments "$@"
  check_machine
  umask 022
  staging=
  downloads=$(mktemp -d)
  trap 'rm -rf "$downloads" ${staging:+"$staging"}' EXIT
  trap 'exit 1' HUP INT PIPE TERM
  download_and_verify
  install_programs
}

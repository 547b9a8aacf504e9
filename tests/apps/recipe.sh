# shellcheck shell=bash disable=SC2154
# What a recipe can do. build.sh sets $image, the image's files, and $out/files, which the transcript finds in its
# working directory.

images=()

# in_image COMMAND...
in_image() {
  chroot "$image" env HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin LC_ALL=C.UTF-8 TMPDIR=/var/cache \
    DEBIAN_FRONTEND=noninteractive SSL_CERT_FILE=/machine.crt PIP_CERT=/machine.crt "$@"
}

# debian PACKAGE...
debian() {
  # Java links its manual there.
  mkdir -p "$image/usr/share/man/man1"
  in_image apt-get --quiet=2 update
  in_image apt-get --quiet=2 install --no-install-recommends "$@"
}

# pypi [--target DIRECTORY] PACKAGE==VERSION...
pypi() {
  in_image pip install --quiet --no-cache-dir --no-compile --break-system-packages --ignore-installed "$@"
}

# conda PACKAGE=VERSION...: installs into /opt/conda, whose programs are on PATH.
conda() {
  micromamba create --quiet --yes --override-channels --channel conda-forge --always-copy \
    --prefix "$image/opt/conda" --relocate-prefix /opt/conda "$@"
}

# maven DIRECTORY GROUP:ARTIFACT:VERSION...: puts the jars, with those that they need, into the directory.
maven() {
  local directory=$1 name group artifact version
  shift
  {
    echo '<project><modelVersion>4.0.0</modelVersion><groupId>apps</groupId><artifactId>apps</artifactId>'
    echo '<version>1</version><dependencies>'
    for name; do
      IFS=: read -r group artifact version <<<"$name"
      echo "<dependency><groupId>$group</groupId><artifactId>$artifact</artifactId><version>$version</version></dependency>"
    done
    echo '</dependencies></project>'
  } >"$scratch/pom.xml"
  mvn --quiet --batch-mode --file "$scratch/pom.xml" "-DoutputDirectory=$image$directory" -DincludeScope=runtime \
    org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies
}

# All Go programs are one module's tools, so that they share the compiled client libraries.
go_module=$suite/go

in_go_module() {
  GOTOOLCHAIN=auto CGO_ENABLED=${cgo-0} GOGC=400 go -C "$go_module" "$@"
}

# go_program PACKAGE PATH [LINKER FLAGS]. Without optimization it is built in half the time.
go_program() {
  in_go_module build -mod=readonly -buildvcs=false -tags=apps '-gcflags=all=-N -l -dwarf=false' \
    "-ldflags=-s -w ${3-}" -o "$image$2" "$1"
}

# manifests MODULE PATH...: gives the transcript the program's own manifests or chart.
manifests() {
  local module
  module=$(in_go_module list -mod=readonly -m -f '{{.Dir}}' "$1")
  shift
  (cd "$module" && cp --recursive --no-preserve=mode "$@" "$out/files")
}

# image REPOSITORY:TAG [USER [ENTRYPOINT...]]: names an image with the layer. Pulls from every registry get it.
image() {
  images+=("$(jq --null-input --compact-output '$ARGS.positional |
    {name: .[0], config: {User: (.[1] // ""), Entrypoint: .[2:], Env: [$path, "LC_ALL=C.UTF-8"]}}' \
    --arg path PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/opt/conda/bin --args -- "$@")")
}

# Links a file into a repository, and prints its descriptor.
blob() {
  local repository=$1 type=$2 file=$3 digest=sha256:${4:-$(sha256sum <"$3" | cut -d' ' -f1)}
  ln --force "$file" "$repository/blobs/$digest"
  echo "{\"mediaType\": \"application/vnd.oci.image.$type\", \"digest\": \"$digest\", \"size\": $(stat -c %s "$file")}"
}

# Writes the files that the harness's registry serves.
write_images() {
  # Character devices record deleted files.
  find "$scratch/upper" -type c -delete
  tar --create --numeric-owner --file "$out/layer.tar" --directory "$scratch/upper" .
  local layer_digest entry
  layer_digest=$(sha256sum <"$out/layer.tar" | cut -d' ' -f1)
  for entry in "${images[@]}"; do
    write_image "$entry" "$out/layer.tar" "$layer_digest"
  done
  image library/debian:13
  write_image "${images[-1]}"
}

# write_image ENTRY [LAYER DIGEST]
write_image() {
  local name repository layers config manifest
  name=$(jq --raw-output .name <<<"$1")
  repository=$out/registry/v2/${name%:*}
  mkdir -p "$repository"/{blobs,manifests}
  layers=$(blob "$repository" layer.v1.tar "$root" "$root_digest")
  [ $# = 1 ] || layers+=,$(blob "$repository" layer.v1.tar "$2" "$3")
  config=$(mktemp -p "$scratch")
  jq --argjson layers "[$layers]" --arg architecture "$(dpkg --print-architecture)" \
    '{$architecture, os: "linux", config, rootfs: {type: "layers", diff_ids: [$layers[].digest]}}' <<<"$1" >"$config"
  manifest=$repository/manifests/${name##*:}
  echo "{\"schemaVersion\": 2, \"mediaType\": \"application/vnd.oci.image.manifest.v1+json\",
    \"config\": $(blob "$repository" config.v1+json "$config"), \"layers\": [$layers]}" >"$manifest"
  cp "$manifest" "$repository/manifests/sha256:$(sha256sum <"$manifest" | cut -d' ' -f1)"
}

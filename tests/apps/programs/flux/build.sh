# shellcheck shell=bash
debian git
conda flux=2.8.8
go_program github.com/fluxcd/source-controller /usr/bin/source-controller
go_program github.com/fluxcd/kustomize-controller /usr/bin/kustomize-controller
for name in source kustomize; do
  manifests github.com/fluxcd/$name-controller config
  mv "$out/files/config" "$out/files/$name"
  image fluxcd/$name-controller:v1.10.3 65534:65534 $name-controller
done
image library/git:test

# shellcheck shell=bash
for name in controller webhook entrypoint nop; do
  go_program github.com/tektoncd/pipeline/cmd/$name /ko-app/$name
  image tektoncd/$name:v1.20.0 65532 /ko-app/$name
done
manifests github.com/tektoncd/pipeline config
# Its release would fill in the images. The one for scripts needs only a shell.
sed -i -E 's|ko://github.com/tektoncd/pipeline/cmd/([a-z]+)|ghcr.io/tektoncd/\1:v1.20.0|; s|cgr.dev/chainguard/busybox[^"]*|tektoncd/shell:test|' \
  "$out/files/config/"*.yaml
rm "$out/files/config/events.yaml"
image tektoncd/shell:test 65532
image library/service:test 65532 sh -c 'trap exit TERM; sleep infinity & wait'

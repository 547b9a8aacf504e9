# shellcheck shell=bash
conda kubernetes-node=1.34.3
cp "$image/opt/conda/bin/kubelet" "$out/files"
rm -r "$image/opt/conda"
image library/pause:test 65535 sleep infinity

# shellcheck shell=bash
# Starts containerd and Kubernetes' own kubelet on this machine, as a node of Pintle's cluster.
mkdir -p /etc/cni/net.d /etc/containerd
echo '{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "isDefaultGateway": true,
  "ipam": {"type": "host-local", "subnet": "10.200.0.0/24"}}]}' >/etc/cni/net.d/pods.conflist
cat >containerd.toml <<END
version = 2
root = "$PWD/containerd"
disabled_plugins = ["io.containerd.snapshotter.v1.aufs"]
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "docker.io/library/pause:test"
  restrict_oom_score_adj = true
  disable_apparmor = true
  cni.bin_dir = "/usr/lib/cni"
END
containerd --config containerd.toml >containerd.log 2>&1 &
until ctr version >/dev/null 2>&1; do sleep 0.2; done
# It would not pull from a registry of plain files.
for name in pause:test debian:13; do
  repository=$BUILT/registry/v2/library/${name%:*}
  jq --arg name "$name" '[{Config: .config.digest, Layers: [.layers[].digest], RepoTags: [$name]}]' \
    "$repository/manifests/${name#*:}" >manifest.json
  tar --create --file - manifest.json --directory "$repository/blobs" . | quietly ctr --namespace k8s.io images import -
done

# The kubelet would change these for the whole kernel, so it sees copies that already have its values.
for pair in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
  kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  copy=$(mktemp -p /run)
  echo "${pair#*=}" >"$copy"
  mount --bind "$copy" "/proc/sys/${pair%=*}"
done
# The harness removes this cgroup.
dirname /sys/fs/cgroup/{,*/}cgroup.procs | while read -r tree; do
  [ ! -e "$tree/cgroup.procs" ] || [ -e "$tree/../cgroup.procs" ] || mkdir -p "$tree/pintle-none"
  for file in cpuset.cpus cpuset.mems; do
    [ ! -e "$tree/$file" ] || cat "$tree/$file" >"$tree/pintle-none/$file"
  done
done
pki=$PWD/../m1/pintle-data/pki
openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=three -CA "$pki/ca.crt" -CAkey "$pki/ca.key" -keyout tls.key -out tls.crt \
  -addext subjectAltName=IP:10.99.0.3,DNS:three -addext basicConstraints=CA:FALSE 2>/dev/null
cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {x509: {clientCAFile: $pki/ca.crt}}
tlsCertFile: $PWD/tls.crt
tlsPrivateKeyFile: $PWD/tls.key
cgroupRoot: /pintle-none
clusterDNS: [10.96.0.10]
clusterDomain: cluster.local
evictionHard: {memory.available: 100Mi}
failSwapOn: false
volumePluginDir: /run/volume-plugins
volumeStatsAggPeriod: 5s
END
install ~/kubelet .
./kubelet --config kubelet.yaml --kubeconfig "$KUBECONFIG" --root-dir "$PWD/state" --node-ip 10.99.0.3 >~/kubelet.log 2>&1 &

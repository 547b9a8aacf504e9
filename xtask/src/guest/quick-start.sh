#!/bin/bash
# Runs in a guest, beside README.md and the packages: installs them, and follows README's quick start in each of the
# ways that the arguments name. BusyBox stands in for the images.
set -euo pipefail
cd "$(dirname "$0")"

# An archive as `docker save` writes it, with the names of README's images and a web server as its command.
write_image() {
  local directory names layer
  directory=$(mktemp -d)
  install -D /usr/bin/busybox "$directory/root/bin/busybox"
  for applet in cat httpd sh wget; do ln -s busybox "$directory/root/bin/$applet"; done
  echo Welcome >"$directory/root/index.html"
  tar -C "$directory/root" -cf "$directory/layer.tar" .
  layer=$(sha256sum "$directory/layer.tar" | cut -d' ' -f1)
  names=$(sed -n 's/^..try kubectl .*--image=\([^ /]*\) .*/"\1"/p' README.md | paste -sd,)
  cat >"$directory/config.json" <<EOF
{"architecture": "$(dpkg --print-architecture)", "os": "linux", "rootfs": {"type": "layers", "diff_ids": ["sha256:$layer"]},
 "config": {"Cmd": ["httpd", "-f"], "Env": ["PATH=/bin"], "StopSignal": "SIGKILL"}}
EOF
  echo "[{\"Config\": \"config.json\", \"RepoTags\": [$names], \"Layers\": [\"layer.tar\"]}]" >"$directory/manifest.json"
  tar -C "$directory" -cf "$1" manifest.json config.json layer.tar
}

retry() {
  local deadline=$((SECONDS + 600))
  until "$@" >/dev/null 2>&1; do
    ((SECONDS < deadline)) || { "$@"; return; }
    sleep 2
  done
}

# README's kubectl commands, then a pod with a memory limit.
quick_start() {
  sed -n 's/^..try kubectl /kubectl /p' README.md >/tmp/commands
  bash -e /tmp/commands </dev/null | tee /tmp/printed
  grep -qx bar /tmp/printed
  grep -q Welcome /tmp/printed
  kubectl run limited --image="$(sed -n 's/^..try kubectl run client .*--image=\([^ ]*\).*/\1/p' README.md)" --restart=Never \
    --override-type=strategic \
    --overrides='{"spec": {"containers": [{"name": "limited", "resources": {"limits": {"memory": "64Mi"}}}]}}' \
    -- cat /sys/fs/cgroup/memory.max
  kubectl wait pod/limited --for=jsonpath='{.status.phase}'=Succeeded --timeout=10m
  [[ $(kubectl logs limited) == 67108864 ]]
}

web_answers() {
  kubectl exec deployment/web -- wget -qO- http://web.default.svc.cluster.local | grep -q Welcome
}

host_state() {
  ip -oneline link | cut -d' ' -f2
  nft --stateless list ruleset
  cat /proc/self/mountinfo
  find /sys/fs/cgroup /etc/systemd/system /var/lib -maxdepth 2 -name 'pintle-cluster*'
}

# `pintle cluster` alone.
cluster() {
  export KUBECONFIG=/root/.kube/config
  pintle cluster create dev --image /tmp/image.tar --timeout 20m
  quick_start
  pintle cluster delete dev
}

# `pintle cluster` under sudo, with two nodes, a clone, and the unit that starts it at boot.
systemd() {
  local before
  before=$(host_state)
  useradd --create-home user
  echo 'user ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/user
  runuser -u user -- sudo pintle cluster create dev --nodes 1 --image /tmp/image.tar
  runuser -u user -- env --unset=KUBECONFIG kubectl get nodes
  export KUBECONFIG=/home/user/.kube/config
  quick_start

  pintle cluster clone dev copy
  retry web_answers
  pintle cluster delete copy
  kubectl config use-context dev

  # All that a reboot leaves of the cluster is its directory.
  echo 1 >"$(echo /sys/fs/cgroup/pintle-cluster-*)/cgroup.kill"
  systemctl daemon-reload
  systemctl is-enabled pintle-cluster-dev
  systemctl start pintle-cluster-dev
  retry web_answers
  pintle cluster delete dev
  diff <(echo "$before") <(host_state)
}

# The commands of docs/operate/node-image.md, and an image from Docker by its name.
docker() {
  local image
  systemctl start docker
  image=$(command docker load --input pintle-node-*.tar.gz | sed 's/^Loaded image: //')
  command docker run --detach --privileged --name pintle --hostname pintle --publish 127.0.0.1:6443:6443 \
    --volume pintle:/var/lib/pintle "$image"
  retry sh -c 'docker logs pintle 2>&1 | grep "is ready after"'
  export KUBECONFIG=/tmp/kubeconfig
  command docker exec pintle cat /var/lib/pintle/admin.kubeconfig >"$KUBECONFIG"
  command docker exec --interactive pintle pintle image import - </tmp/image.tar
  quick_start
  command docker restart -t 45 pintle
  retry web_answers
  command docker rm --force --volumes pintle

  export KUBECONFIG=/root/.kube/config
  image=$(command docker load --input /tmp/image.tar | sed -n '1s/^Loaded image: //p')
  pintle cluster create dev --image "$image"
  kubectl create deployment web --image="$image"
  kubectl expose deployment web --port=80
  retry web_answers
  pintle cluster delete dev
}

describe_failure() {
  kubectl get pods --output=wide || true
  kubectl get events || true
  kubectl describe nodes,pods || true
  for node in $(kubectl get nodes --output=jsonpath='{.items[*].metadata.name}'); do
    pintle cluster logs dev "$node" || true
  done
}

trap '(($? == 0)) || describe_failure' EXIT
echo "== $(uname -srm), pages of $(getconf PAGESIZE) bytes, $(stat --file-system --format=%T /sys/fs/cgroup)"
dpkg --install --force-depends pintle_*.deb >/dev/null
pintle --version
write_image /tmp/image.tar
for way in "$@"; do
  echo "== $way"
  "$way"
done
echo '== the quick start has passed'

# shellcheck shell=bash
# What the commands of a transcript can do, besides running this machine's programs.
set -o pipefail
unset BASH_ENV http_proxy https_proxy all_proxy HTTP_PROXY HTTPS_PROXY ALL_PROXY
# shellcheck source=tests/apps/store.sh
. "${BASH_SOURCE[0]%/*}/store.sh"

kubectl() { "$KUBECTL" "$@"; }
pintle() { "$PINTLE" "$@"; }

# ssh MACHINE COMMAND...: only the guide's machines have a login.
ssh() { "$HOME/login-$1" "${@:2}"; }

# quietly COMMAND...: prints the command's output only if it fails.
quietly() {
  local printed
  printed=$("$@" 2>&1) || { echo "$printed"; return 1; }
}

# apply KUBECTL ARGUMENTS...
apply() { quietly kubectl apply --server-side "$@"; }

# fill FILE NAME=VALUE...: prints the file with each ${NAME} replaced.
fill() {
  local text pair
  text=$(cat "$1")
  for pair in "${@:2}"; do text=${text//"\${${pair%%=*}}"/"${pair#*=}"}; done
  echo "$text"
}

# field OBJECT JSONPATH [KUBECTL ARGUMENTS...]
field() { kubectl get "$1" --output="jsonpath=$2" "${@:3}"; echo; }

# condition OBJECT TYPE [KUBECTL ARGUMENTS...]: prints the condition's status.
condition() { field "$1" "{.status.conditions[?(@.type=='$2')].status}" "${@:3}"; }

# Fails unless every workload of the cluster has all its pods, up to date and ready, and no pod is terminating. It counts
# the pods too, since a workload's status may not yet show a deletion.
settled() {
  kubectl get deployments,statefulsets,daemonsets,pods --all-namespaces --output=json | jq --raw-output '
    def is_ready: any(.status.conditions[]?; .type == "Ready" and .status == "True");
    (.items | map(select(.kind == "Pod" and is_ready) | .metadata.labels // {})) as $ready
    | .items[]
    | (.spec.replicas // .status.desiredNumberScheduled) as $wanted
    | .spec.selector.matchLabels as $labels
    | select(if .kind == "Pod" then .metadata.deletionTimestamp else
        .status.observedGeneration != .metadata.generation
        or (.status | [.availableReplicas // .numberAvailable // 0, .updatedReplicas // .updatedNumberScheduled // 0])
          != [$wanted, $wanted]
        or ($ready | map(select(. + $labels == .)) | length) < $wanted
      end)
    | "\(.kind) \(.metadata.name) is not settled"' | awk '{ print; failed = 1 } END { exit failed }'
}

# delete_pod KUBECTL ARGUMENTS...: deletes at least one pod, and waits until it is gone.
delete_pod() { kubectl delete pod "$@" | grep -c deleted >/dev/null; }

# get CURL ARGUMENTS...
get() { curl --silent --show-error --fail --max-time 10 "$@"; }

# Runs web.yaml: a web server on each machine, behind the Service web.
start_web() { apply --filename web.yaml; }

# web_pod NODE: prints the name of the web server on that machine.
web_pod() { field pods '{.items[0].metadata.name}' --selector=app=web --field-selector="spec.nodeName=$1"; }

# crd GROUP/VERSION KIND SCOPE SUBRESOURCES, for programs whose packages have no CRDs.
crd() {
  fill crd.yaml "GROUP=${1%/*}" "VERSION=${1#*/}" "KIND=$2" "PLURAL=${2,,}s" "SCOPE=$3" "SUBRESOURCES=$4" | apply --filename -
  quietly kubectl wait --for=condition=Established "crd/${2,,}s.${1%/*}"
}

# stateful_set NAME REPLICAS PORT: runs the program's start.sh in each pod of set.yaml.
stateful_set() {
  quietly kubectl create configmap "$1" --from-file=start.sh
  fill set.yaml "NAME=$1" "REPLICAS=$2" "PORT=$3" | apply --filename -
}

# inside [NAME=VALUE...] COMMAND...: runs a command of the program's image beside the cluster, as on a workstation.
inside() {
  local root=$HOME/../inside
  if [ ! -d "$root" ]; then
    mkdir -p "$root$HOME"
    tar --extract --numeric-owner --file "$BUILT/../root.tar" --directory "$root"
    tar --extract --numeric-owner --file "$BUILT/layer.tar" --directory "$root"
    echo "127.0.0.1 localhost $HOSTNAME" >"$root/etc/hosts"
    cp "$KUBECTL" "$root/usr/local/bin/kubectl"
  fi
  # shellcheck disable=SC2016
  unshare --mount sh -ec 'for it in /dev /proc "${HOME%/*}"; do mount --bind "$it" "$0$it"; done; exec chroot "$0" "$@"' \
    "$root" env --ignore-environment --chdir="$HOME" "HOME=$HOME" "KUBECONFIG=$KUBECONFIG" LC_ALL=C.UTF-8 \
    PATH=/usr/local/bin:/usr/sbin:/usr/bin:/opt/conda/bin "$@"
}

# save_logs DIRECTORY: also prints the pods and the warnings.
save_logs() {
  find . -maxdepth 1 -name "*.log" -exec cp {} "$1" \;
  [ -e "$KUBECONFIG" ] || return 0
  kubectl get all,pvc,endpointslices,events --all-namespaces --output=wide >"$1/objects.txt"
  kubectl get pods --all-namespaces --output=yaml >"$1/pods.yaml"
  kubectl get pods --all-namespaces --no-headers | while read -r namespace pod rest; do
    echo "$namespace $pod $rest"
    for previous in true false; do
      kubectl logs --namespace="$namespace" "$pod" --all-containers --previous=$previous || true
    done >"$1/$pod.log" 2>&1
  done
  kubectl events --all-namespaces --types=Warning | tail -n 20
}

# commit_site NUMBER: commits that version of site.yaml to the server of git.yaml.
commit_site() {
  fill site.yaml "ROUND=$1" | kubectl exec --stdin deployment/git -- sh -ec 'cat >site.yaml; git add .; git commit -qm next'
}

# promql EXPRESSION: prints the values of its series, from the Prometheus at node port 30009.
promql() { get --data-urlencode "query=$1" 10.99.0.1:30009/api/v1/query | jq --raw-output '.data.result[].value[1]'; }

# client RELEASE: runs a client library's program, on the server. It lists the nodes with each kubeconfig that Pintle
# writes. With the first, it watches a ConfigMap that it applies twice, executes a command in the pod $POD, copies the file
# `sent` there and back to `received`, and forwards a port.
client() {
  local written=("$PWD/pintle-data/admin.kubeconfig" "$PWD"/../m2/pintle-data/pki/kube-proxy.kubeconfig)
  pintle kubeconfig >~/printed
  cp "$KUBECONFIG" ~/merged
  KUBECONFIG=~/merged quietly pintle kubeconfig --merge --context=lab
  head --bytes=300000 /dev/urandom >~/sent
  rm -f ~/received
  quietly kubectl delete configmap note --ignore-not-found
  inside "POD=$(web_pod two)" timeout 200 "/opt/$1/client" ~/{kubeconfig,printed,merged} "${written[@]}" 2>~/errors |
    uniq --count || { cat ~/errors; return 1; }
  [ ! -e ~/received ] || { cmp ~/sent ~/received && echo copied; }
}

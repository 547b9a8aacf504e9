# The functions that set-ups and checks share. An OBJECT is written as for kubectl: deployment/web.

die() {
  echo "exercises: $1" >&2
  exit 2
}

# need PROGRAM...
need() {
  local program
  for program; do
    command -v "$program" >/dev/null || die "$program is not on the PATH: install it"
  done
}

# on NODE COMMAND...
on() {
  pintle cluster shell cka "$1" -- "${@:2}"
}

# store ARGUMENT...: etcdctl on server-1.
store() {
  local pki=/etc/kubernetes/pki/etcd
  on server-1 etcdctl --cacert $pki/ca.crt --cert $pki/server.crt --key $pki/server.key "$@"
}

# field OBJECT JSONPATH [FLAG...]
field() {
  kubectl get "$1" -o "jsonpath={$2}" "${@:3}"
}

# address NODE
address() {
  field "node/$1" '.status.addresses[?(@.type=="InternalIP")].address'
}

# --- For set-ups ---

# await COMMAND...: repeats it until it succeeds.
await() {
  local deadline=$((SECONDS + 180))
  until "$@" >/dev/null 2>&1; do
    ((SECONDS < deadline)) || die "the set-up gave up waiting for: $*"
    sleep 0.5
  done
}

# create_web NAME [POD_FIELD]: a Deployment whose pod responds on port 8080 with $GREETING, at first "hello from NAME".
create_web() {
  kubectl create -f - <<END
apiVersion: apps/v1
kind: Deployment
metadata: {name: $1}
spec:
  selector: {matchLabels: {app: $1}}
  template:
    metadata: {labels: {app: $1}}
    spec:
      ${2:-}
      terminationGracePeriodSeconds: 1
      containers:
      - name: web
        image: busybox:1
        command: [sh, -c, 'echo "\$GREETING" > /tmp/index.html; exec httpd -f -p 8080 -h /tmp']
        env: [{name: GREETING, value: hello from $1}]
END
}

# create_client NAME [FLAG...]: an idle pod on server-1.
create_client() {
  kubectl run "$@" --image=busybox:1 --overrides='{"spec": {"nodeName": "server-1"}}' -- sleep 1000000
}

# create_site [POD_FIELD]: the Deployment and the Service `web`, and the pod `client`, which reaches them.
create_site() {
  create_web web "$@"
  kubectl expose deployment web --port=80 --target-port=8080
  create_client client
  await reaches_web client http://web
}

# Saves a snapshot on server-1, deletes the ConfigMap `orders` that is in it, and creates one that is not.
lose_orders() {
  kubectl create configmap orders --from-literal=open=17
  remember orders field configmap/orders .metadata.uid
  await store snapshot save /var/lib/backup.db
  kubectl delete configmap orders
  kubectl create configmap mistake
}

# remember NAME COMMAND...: keeps its output for the check.
remember() {
  "${@:2}" >"$STATE/remembered-$1"
}

# --- For checks ---

# expect COMPLAINT COMMAND...: ends the check with the complaint unless the command succeeds.
expect() {
  if ! "${@:2}" >/dev/null 2>&1; then
    echo "Not yet: $1."
    exit 1
  fi
}

not() {
  ! "$@"
}

# prints REGEX COMMAND...: whether the expression matches all of its output.
prints() {
  [[ $("${@:2}") =~ ^($1)$ ]]
}

# has OBJECT JSONPATH REGEX [FLAG...]
has() {
  local value
  value=$(field "$1" "$2" "${@:4}") && [[ $value =~ ^($3)$ ]]
}

# as_remembered NAME COMMAND...
as_remembered() {
  [[ $("${@:2}") == "$(cat "$STATE/remembered-$1")" ]]
}

api_is_ready() {
  kubectl get --raw /readyz --request-timeout=10s
}

# is_ready OBJECT, for a pod or a node.
is_ready() {
  has "$1" '.status.conditions[?(@.type=="Ready")].status' True
}

# is_rolled_out DEPLOYMENT: whether it has pods, and all are up to date and available.
is_rolled_out() {
  prints '.*successfully rolled out' kubectl rollout status "deployment/$1" --watch=false &&
    has "deployment/$1" .status.availableReplicas '[1-9][0-9]*'
}

# fetch POD WGET_ARGUMENT...
fetch() {
  kubectl exec "$1" -- timeout 3 wget -qO- "${@:2}"
}

# reaches_web POD WGET_ARGUMENT...
reaches_web() {
  prints 'hello from web' fetch "$@"
}

# may USER VERB RESOURCE [FLAG...]
may() {
  kubectl auth can-i --as "$@"
}

# mounts_claim POD CLAIM PATH
mounts_claim() {
  local volume
  volume=$(field "pod/$1" ".spec.volumes[?(@.persistentVolumeClaim.claimName==\"$2\")].name")
  has "pod/$1" ".spec.containers[*].volumeMounts[?(@.name==\"$volume\")].mountPath" "$3/?"
}

# has_voters COUNT: whether the store has at least that many voting members, and all are healthy.
has_voters() {
  (($(store member list | grep -c 'started.*false$') >= $1)) && store endpoint health --cluster
}

expect_orders_restored() {
  expect "the ConfigMap orders is missing" kubectl get configmap orders
  expect "the ConfigMap orders is not the snapshot's" as_remembered orders field configmap/orders .metadata.uid
  expect "the ConfigMap mistake, which is newer than the snapshot, exists" not kubectl get configmap mistake
}

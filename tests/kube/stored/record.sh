#!/usr/bin/env bash
# Records what real kube-apiservers store, and what the newest of them responds when it reads those bytes.
#
#   record.sh NEWEST_KUBE_APISERVER [OLDER_KUBE_APISERVER...] > recorded.jsonl
#
# Needs etcd, etcdctl, curl, jq, openssl and ip, and root: it runs in a network namespace of its own.
# Each release creates the objects of objects.jq. An older release adds a line only where it stores another version,
# or where the newest release sets a default on reading that the older one did not know. A line holds the release,
# the key, the stored value (base64), the path of the collection, and the response to a GET without its
# resourceVersion and managedFields.
set -euo pipefail
if [ -z "${IN_NAMESPACE:-}" ]; then IN_NAMESPACE=1 exec unshare --net "$0" "$@"; fi
ip link set lo up
here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
etcd='' server='' status=0
trap 'kill -9 $etcd $server 2>/dev/null; rm -rf "$work"' EXIT
cd "$work"
export ETCDCTL_API=3

openssl genrsa -out key.pem 2048 2>/dev/null
openssl ecparam -name prime256v1 -genkey -noout -out small.pem
openssl req -new -key small.pem -subj /CN=loom -out request.pem
openssl req -x509 -new -key small.pem -subj /CN=loom -out certificate.pem
echo 'token,admin,1,system:masters' >tokens.csv
jq -cn --rawfile request request.pem --rawfile certificate certificate.pem -f "$here/objects.jq" |
  jq -r '[(if .apiVersion == "v1" then "/api/" else "/apis/" end) + .apiVersion
    + (.metadata.namespace // "" | if . == "" then . else "/namespaces/" + . end) + "/" + .plural,
    .metadata.name, has("status"), (del(.plural) | tojson)] | join(" ")' >objects.txt
etcd --data-dir etcd >etcd.log 2>&1 &
etcd=$!

# request METHOD PATH [CURL_ARGUMENT...]: prints the status code and leaves the body in the file `response`.
request() {
  curl -sk -o response -w '%{http_code}' -X "$1" -A recorder -H 'Authorization: Bearer token' \
    "https://127.0.0.1:6443$2" "${@:3}" || true
}

# Reports an unexpected response. The script goes on, to show all of them, and fails at its end.
failed() {
  echo "$1: $(cat response)" >&2
  status=1
}

# Starts a release on an empty store, with every API version and the feature gates of the objects.
start() {
  local gate gates='' help
  help=$("$1" --help)
  for gate in ClusterTrustBundle DRADeviceTaints DRAPrioritizedList MultiCIDRServiceAllocator MutatingAdmissionPolicy \
    ValidatingAdmissionPolicy VolumeAttributesClass; do
    if grep -q "[ :]$gate=" <<<"$help"; then gates+="$gate=true,"; fi
  done
  if [[ $gates == *DRA* ]]; then gates+=DynamicResourceAllocation=true; else gates=${gates/MultiCIDRServiceAllocator=true,/}; fi
  until etcdctl del --prefix /registry >/dev/null 2>&1; do sleep 1; done
  "$1" --etcd-servers http://127.0.0.1:2379 --cert-dir certificates --bind-address 127.0.0.1 --advertise-address 192.0.2.1 \
    --token-auth-file tokens.csv --service-cluster-ip-range 10.96.0.0/16 --endpoint-reconciler-type none --watch-cache=false \
    --service-account-key-file key.pem --service-account-signing-key-file key.pem --service-account-issuer https://issuer.example \
    --runtime-config api/all=true --feature-gates "$gates" >server.log 2>&1 &
  server=$!
  until [ "$(request GET /readyz)" = 200 ]; do
    kill -0 $server || { tail server.log >&2; exit 1; }
    sleep 1
  done
}

stop() {
  kill -9 $server
  wait $server 2>/dev/null || true
}

# Creates the objects, and prints for each the release, its path, key and value, and what the release itself responds.
create() {
  local release path name has_status object code key
  release=$("$1" --version | grep -o '1\.[0-9]*' | head -1)
  : >created.txt
  while read -r path name has_status object; do
    # A CRD that was created takes a moment to be served.
    for _ in $(seq 30); do
      code=$(request POST "$path" -H 'Content-Type: application/json' -d "$object")
      if [ "$code" != 404 ] || ! grep -q " ${path##*/}.attic" created.txt; then break; fi
      sleep 1
    done
    case $code in
      201) echo "$path $name" >>created.txt ;;
      404 | 409) continue ;;
      *) failed "$release: $path/$name" && continue ;;
    esac
    if [ "$has_status" = true ]; then
      code=$(request PATCH "$path/$name/status" -H 'Content-Type: application/merge-patch+json' -d "$(jq -c '{status}' <<<"$object")")
      [ "$code" = 200 ] || failed "$release: $path/$name/status"
    fi
  done <objects.txt
  # The server's own controllers write the status of CRDs, APIServices and FlowSchemas.
  sleep 3
  while read -r path name; do
    request GET "$path/$name" >/dev/null
    cat response
    jq -n --arg path "$path" '$path'
  done <created.txt >responses.json
  etcdctl get --prefix /registry -w json >store.json
  key='.kvs | map({key: (.mod_revision | tostring), value: .}) | from_entries'
  jq -cn --arg release "$release" --slurpfile store store.json "(\$store[0] | $key) as \$by_revision"'
    | inputs as $own | input as $path | $by_revision[$own.metadata.resourceVersion]
    | {$release, key: (.key | @base64d), value, $path, $own}' responses.json
}

for binary in "$@"; do
  start "$binary"
  create "$binary" >>stored.jsonl
  stop
done

start "$1"
while read -r line; do
  read -r key path name value < <(jq -r '[.key, .path, .own.metadata.name, .value] | join(" ")' <<<"$line")
  base64 -d <<<"$value" | etcdctl put "$key" >/dev/null
  # The generally available version, or else the newest that the release serves.
  for version in v2 v1 v1beta1 v1alpha3; do
    [[ $version != v2 || $path == /apis/autoscaling/* ]] || continue
    newest=$(sed -E "s,/v[0-9][a-z0-9]*/,/$version/," <<<"$path")
    code=$(request GET "$newest/$name")
    [ "$code" = 404 ] || break
  done
  [ "$code" = 200 ] || failed "$key"
  stored=$(base64 -d <<<"$value" | grep -aoE 'v[0-9]((alpha|beta)[0-9])?' | sed -n 1p)
  jq -c --arg path "$newest" --arg stored "$stored" --slurpfile response response \
    '. + {$path, $stored, response: $response[0]} | del(.own, .response | .metadata.resourceVersion)' <<<"$line"
done <stored.jsonl >read.jsonl
jq -cs 'reduce .[] as $line ({}; .[[$line.key, $line.stored,
    ([$line.response | paths] - [$line.own | paths] | if $line.own.apiVersion == $line.response.apiVersion then . else [] end)] | tojson] //= $line)
  | .[] | del(.response.metadata.managedFields) | {release, key, stored, value, path, response}' read.jsonl
exit $status

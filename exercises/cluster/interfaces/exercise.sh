set_up() {
  create_cluster
  kubectl create -f - <<'END'
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: amber.example.com}
spec: {attachRequired: false}
---
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: basalt.example.com}
spec: {attachRequired: true}
END
}

check() {
  expect "there is no ConfigMap answer" kubectl get configmap answer
  expect "runtime is wrong" has configmap/answer .data.runtime '[Pp]intle(://.*)?'
  expect "range is wrong" has configmap/answer .data.range "$(field node/server-1 .spec.podCIDR)"
  expect "driver is wrong" has configmap/answer .data.driver basalt.example.com
}

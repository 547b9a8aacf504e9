- apiVersion: certificates.k8s.io/v1
  kind: ClusterTrustBundle
  metadata: {name: a, resourceVersion: "1", labels: {app: a}, annotations: {example.com/a: b}, finalizers: [example.com/a]}
  spec: {trustBundle: "$CA"}
- apiVersion: certificates.k8s.io/v1
  kind: ClusterTrustBundle
  metadata: {name: "example.com:a:b", resourceVersion: "1"}
  spec: {signerName: example.com/a, trustBundle: "text\n$CA$OTHER_CA"}
- apiVersion: certificates.k8s.io/v1
  kind: ClusterTrustBundle
  metadata: {name: a, resourceVersion: "1"}
  spec: {trustBundle: "$CA$OTHER_CA$CA"}
- apiVersion: certificates.k8s.io/v1
  kind: ClusterTrustBundle
  metadata: {name: a, resourceVersion: "1"}
  spec: {trustBundle: "$LEAF$KEY$HEADERS$GARBAGE"}

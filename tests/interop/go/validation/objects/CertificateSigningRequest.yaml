- apiVersion: certificates.k8s.io/v1
  kind: CertificateSigningRequest
  metadata: {name: a, resourceVersion: "1", labels: {app: a}, annotations: {example.com/a: b}, finalizers: [example.com/a]}
  spec: {request: $REQUEST, signerName: example.com/a, expirationSeconds: 600, usages: [client auth, digital signature]}
- apiVersion: certificates.k8s.io/v1
  kind: CertificateSigningRequest
  metadata: {name: a, resourceVersion: "1"}
  spec: {request: $REQUEST, signerName: kubernetes.io/kube-apiserver-client, expirationSeconds: 600, usages: [client auth, digital signature]}
  status: {conditions: [{type: Approved, status: "True", reason: Fine, lastTransitionTime: "2026-01-01T00:00:00Z"}, {type: Other, status: "False", reason: Fine, lastTransitionTime: "2026-01-01T00:00:00Z"}], certificate: $CERTIFICATE_BYTES}
- apiVersion: certificates.k8s.io/v1
  kind: CertificateSigningRequest
  metadata: {name: a, resourceVersion: "1"}
  spec: {request: $REQUEST, signerName: example.com/a, expirationSeconds: 600, usages: [client auth, digital signature]}
  status: {conditions: [{type: Denied, status: "True", reason: Fine, lastTransitionTime: "2026-01-01T00:00:00Z"}, {type: Failed, status: "True", reason: Fine, lastTransitionTime: "2026-01-01T00:00:00Z"}]}
- apiVersion: certificates.k8s.io/v1
  kind: CertificateSigningRequest
  metadata: {name: a, resourceVersion: "1"}
  spec: {request: $REQUEST, signerName: example.com/a, expirationSeconds: 600, usages: [client auth, digital signature]}
  status: {conditions: [{type: Approved, status: "True", reason: Fine, lastTransitionTime: "2026-01-01T00:00:00Z"}], certificate: $REQUEST}
- apiVersion: certificates.k8s.io/v1
  kind: CertificateSigningRequest
  metadata: {name: a, resourceVersion: "1"}
  spec: {request: $FORGED_REQUEST, signerName: kubernetes.io/legacy-unknown, expirationSeconds: 600, usages: [client auth, digital signature]}
  status: {certificate: YQ==}
- apiVersion: certificates.k8s.io/v1
  kind: CertificateSigningRequest
  metadata: {name: a, resourceVersion: "1"}
  spec: {request: $CERTIFICATE_BYTES, signerName: example.com/a, expirationSeconds: 600, usages: [client auth, digital signature]}

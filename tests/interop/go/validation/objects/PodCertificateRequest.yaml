- apiVersion: certificates.k8s.io/v1
  kind: PodCertificateRequest
  metadata: {name: a, namespace: default, resourceVersion: "1", labels: {app: a}, annotations: {example.com/a: b}, finalizers: [example.com/a]}
  spec: {signerName: example.com/a, podName: a, podUID: a, serviceAccountName: a, serviceAccountUID: a, nodeName: a, nodeUID: a, maxExpirationSeconds: 86400, stubPKCS10Request: $STUB, unverifiedUserAnnotations: {example.com/a: b}}
- apiVersion: certificates.k8s.io/v1
  kind: PodCertificateRequest
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  spec: {signerName: example.com/a, podName: a, podUID: a, serviceAccountName: a, serviceAccountUID: a, nodeName: a, nodeUID: a, maxExpirationSeconds: 86400, stubPKCS10Request: $STUB, unverifiedUserAnnotations: {example.com/a: b}}
- apiVersion: certificates.k8s.io/v1
  kind: PodCertificateRequest
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  spec: {signerName: example.com/a, podName: a, podUID: a, serviceAccountName: a, serviceAccountUID: a, nodeName: a, nodeUID: a, maxExpirationSeconds: 3600, stubPKCS10Request: $STUB, unverifiedUserAnnotations: {example.com/a: b}}
- apiVersion: certificates.k8s.io/v1
  kind: PodCertificateRequest
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  spec: {signerName: kubernetes.io/a, podName: a, podUID: a, serviceAccountName: a, serviceAccountUID: a, nodeName: a, nodeUID: a, maxExpirationSeconds: 3600, stubPKCS10Request: $FORGED_STUB, unverifiedUserAnnotations: {example.com/a: b}}
- apiVersion: certificates.k8s.io/v1
  kind: PodCertificateRequest
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  spec: {signerName: example.com/a, podName: a, podUID: a, serviceAccountName: a, serviceAccountUID: a, nodeName: a, nodeUID: a, maxExpirationSeconds: 86400, stubPKCS10Request: $STUB, unverifiedUserAnnotations: {example.com/a: b}}
  status: {conditions: [{type: Issued, status: "True", reason: Fine, lastTransitionTime: "2026-01-01T00:00:00Z"}], certificateChain: "$LEAF$CA", notBefore: "2026-01-01T00:00:00Z", beginRefreshAt: "2026-01-01T01:00:00Z", notAfter: "2026-01-01T02:00:00Z"}
- apiVersion: certificates.k8s.io/v1
  kind: PodCertificateRequest
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  spec: {signerName: example.com/a, podName: a, podUID: a, serviceAccountName: a, serviceAccountUID: a, nodeName: a, nodeUID: a, maxExpirationSeconds: 86400, stubPKCS10Request: $STUB, unverifiedUserAnnotations: {example.com/a: b}}
  status: {conditions: [{type: Issued, status: "True", reason: Fine, lastTransitionTime: "2026-01-01T00:00:00Z"}], certificateChain: "$LEAF$KEY", notBefore: "2026-01-01T00:00:00Z", beginRefreshAt: "2026-01-01T01:00:00Z", notAfter: "2026-01-01T02:00:00Z"}
- apiVersion: certificates.k8s.io/v1
  kind: PodCertificateRequest
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  spec: {signerName: example.com/a, podName: a, podUID: a, serviceAccountName: a, serviceAccountUID: a, nodeName: a, nodeUID: a, maxExpirationSeconds: 86400, stubPKCS10Request: $STUB, unverifiedUserAnnotations: {example.com/a: b}}
  status: {conditions: [{type: Issued, status: "True", reason: Fine, lastTransitionTime: "2026-01-01T00:00:00Z"}], certificateChain: "$OTHER_CA", notBefore: "2026-01-01T00:00:00Z", beginRefreshAt: "2026-01-01T01:00:00Z", notAfter: "2026-01-01T02:00:00Z"}
- apiVersion: certificates.k8s.io/v1
  kind: PodCertificateRequest
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  spec: {signerName: example.com/a, podName: a, podUID: a, serviceAccountName: a, serviceAccountUID: a, nodeName: a, nodeUID: a, maxExpirationSeconds: 86400, stubPKCS10Request: $STUB, unverifiedUserAnnotations: {example.com/a: b}}
  status: {conditions: [{type: Issued, status: "True", reason: Fine, lastTransitionTime: "2026-01-01T00:00:00Z"}], certificateChain: "$LEAF$GARBAGE", notBefore: "2026-01-01T00:00:00Z", beginRefreshAt: "2026-01-01T00:01:00Z", notAfter: "2026-01-01T02:00:00Z"}
- apiVersion: certificates.k8s.io/v1
  kind: PodCertificateRequest
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  spec: {signerName: example.com/a, podName: a, podUID: a, serviceAccountName: a, serviceAccountUID: a, nodeName: a, nodeUID: a, maxExpirationSeconds: 86400, stubPKCS10Request: $STUB, unverifiedUserAnnotations: {example.com/a: b}}
  status: {conditions: [{type: Issued, status: "True", reason: Fine, lastTransitionTime: "2026-01-01T00:00:00Z"}], certificateChain: "$LEAF", notBefore: "2026-01-01T00:00:00Z", beginRefreshAt: "2026-01-01T01:00:00Z", notAfter: "2026-01-01T00:01:00Z"}
- apiVersion: certificates.k8s.io/v1
  kind: PodCertificateRequest
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  spec: {signerName: example.com/a, podName: a, podUID: a, serviceAccountName: a, serviceAccountUID: a, nodeName: a, nodeUID: a, maxExpirationSeconds: 86400, stubPKCS10Request: $STUB, unverifiedUserAnnotations: {example.com/a: b}}
  status: {conditions: [{type: Denied, status: "True", reason: Fine, lastTransitionTime: "2026-01-01T00:00:00Z"}]}

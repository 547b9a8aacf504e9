- apiVersion: v1
  kind: Secret
  metadata: {name: a, namespace: default, resourceVersion: "1", labels: {app: a}, annotations: {example.com/a: b}, finalizers: [example.com/a]}
  type: Opaque
  data: {a: YQ==}
  immutable: true
- apiVersion: v1
  kind: Secret
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  type: kubernetes.io/tls
  data: {tls.crt: YQ==, tls.key: YQ==}
- apiVersion: v1
  kind: Secret
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  type: kubernetes.io/dockerconfigjson
  data: {.dockerconfigjson: e30=}
- apiVersion: v1
  kind: Secret
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  type: kubernetes.io/dockercfg
  data: {.dockercfg: WzFd}
- apiVersion: v1
  kind: Secret
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  type: kubernetes.io/basic-auth
  data: {username: YQ==}
- apiVersion: v1
  kind: Secret
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  type: kubernetes.io/ssh-auth
  data: {ssh-privatekey: ""}
- apiVersion: v1
  kind: Secret
  metadata: {name: a, namespace: default, resourceVersion: "1", annotations: {kubernetes.io/service-account.name: a}}
  type: kubernetes.io/service-account-token

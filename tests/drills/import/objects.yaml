# What kubeadm and Helm leave in a cluster, reduced to what an import reads, and a user's objects.
apiVersion: v1
kind: ConfigMap
metadata: {name: kubeadm-config, namespace: kube-system}
data:
  ClusterConfiguration: |
    apiVersion: kubeadm.k8s.io/v1beta4
    kind: ClusterConfiguration
    networking: {dnsDomain: cluster.local, podSubnet: 172.20.0.0/16, serviceSubnet: 10.200.0.0/16}
    apiServer:
      extraArgs:
        - {name: service-account-issuer, value: "https://issuer.example.test"}
        - {name: audit-log-path, value: /var/log/audit.log}
---
apiVersion: v1
kind: Node
metadata: {name: master}
spec: {podCIDR: 172.20.0.0/25}
---
apiVersion: v1
kind: Pod
metadata:
  name: etcd-master
  namespace: kube-system
  labels: {component: etcd}
  annotations: {kubernetes.io/config.mirror: hash}
spec: {nodeName: master, containers: [{name: etcd, image: localhost/etcd:1}]}
---
apiVersion: v1
kind: Service
metadata: {name: kube-dns, namespace: kube-system}
spec: {clusterIP: 10.200.0.10, selector: {k8s-app: kube-dns}, ports: [{name: dns, port: 53, protocol: UDP}]}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: kube-proxy, namespace: kube-system}
spec:
  selector: {matchLabels: {k8s-app: kube-proxy}}
  template:
    metadata: {labels: {k8s-app: kube-proxy}}
    spec: {containers: [{name: kube-proxy, image: localhost/kube-proxy:1}]}
---
apiVersion: v1
kind: Secret
metadata: {name: sh.helm.release.v1.shop.v1, labels: {owner: helm, name: shop, status: deployed, version: "1"}}
type: helm.sh/release.v1
stringData: {release: opaque}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: robot}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.test}
spec:
  group: example.test
  scope: Namespaced
  names: {kind: Widget, plural: widgets}
  versions:
    - name: v1
      served: true
      storage: true
      schema: {openAPIV3Schema: {type: object, properties: {size: {type: integer}}}}

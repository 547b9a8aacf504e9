# A site that relies on the defaults of release 0.1.3.
apiVersion: v1
kind: Secret
metadata: {name: binary}
data: {key: /w==}
---
apiVersion: v1
kind: Pod
metadata: {namespace: default, name: web, labels: {app: web}}
spec:
  containers:
    - name: main
      image: IMAGE
      command: [sh, -c, "hostname > /tmp/index.html && exec httpd -f -h /tmp"]
      env: [{name: KEY, valueFrom: {secretKeyRef: {name: binary, key: key}}}]
---
apiVersion: v1
kind: Pod
metadata: {namespace: default, name: router, labels: {app: router}}
spec:
  containers:
    - name: main
      image: IMAGE
      command: [sh, -c, "hostname > /tmp/index.html && exec httpd -f -h /tmp"]
      securityContext: {capabilities: {add: [NET_ADMIN, SYS_ADMIN]}}
---
apiVersion: v1
kind: Pod
metadata: {namespace: pages, name: pages, labels: {app: pages}}
spec:
  containers:
    - name: main
      image: IMAGE
      command: [sh, -c, "hostname > /tmp/index.html && exec httpd -f -h /tmp"]
---
apiVersion: v1
kind: Service
metadata: {namespace: default, name: web}
spec: {selector: {app: web}, ports: [{port: 80}]}
---
apiVersion: v1
kind: Service
metadata: {namespace: pages, name: pages}
spec: {selector: {app: pages}, ports: [{port: 80}]}
---
apiVersion: v1
kind: Service
metadata: {namespace: default, name: pages}
spec: {type: ExternalName, externalName: pages.pages.svc.cluster.local, ports: [{port: 80}]}
---
apiVersion: v1
kind: Service
metadata: {namespace: default, name: external}
spec: {selector: {app: web}, externalIPs: [192.0.2.80], ports: [{port: 80}]}
---
apiVersion: v1
kind: Service
metadata: {name: ranged}
spec:
  type: LoadBalancer
  selector: {app: web}
  loadBalancerSourceRanges: [192.0.2.0/24]
  ports: [{port: 8080, targetPort: 80, nodePort: 30080}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: web}
spec: {podSelector: {matchLabels: {app: web}}, ingress: [{from: [{ipBlock: {cidr: 10.99.0.0/24}}]}]}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: untyped}
provisioner: pintle.io/local
volumeBindingMode: WaitForFirstConsumer
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: {name: internal}
spec: {controller: pintle.io/gateway}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {namespace: default, name: plain}
spec:
  ingressClassName: pintle
  tls: [{hosts: [shop.test], secretName: shop}]
  rules:
    - host: shop.test
      http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {namespace: default, name: foreign}
spec:
  ingressClassName: pintle
  rules:
    - host: pages.test
      http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: pages, port: {number: 80}}}}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {namespace: default, name: partial}
spec:
  ingressClassName: pintle
  rules:
    - host: api.test
      http: {paths: [{path: /api, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {namespace: pages, name: fallback}
spec:
  ingressClassName: pintle
  rules:
    - http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: pages, port: {number: 80}}}}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {namespace: default, name: private}
spec:
  ingressClassName: internal
  rules:
    - host: internal.test
      http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}

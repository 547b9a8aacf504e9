- apiVersion: networking.k8s.io/v1
  kind: Ingress
  metadata: {name: a, namespace: default, resourceVersion: "1", labels: {app: a}, annotations: {example.com/a: b}, finalizers: [example.com/a]}
  spec:
    ingressClassName: a
    defaultBackend: {resource: {apiGroup: example.com, kind: A, name: a}}
    tls: [{hosts: [a.example.com, "*.example.com"], secretName: a}]
    rules:
    - host: a.example.com
      http: {paths: [{path: /a, pathType: Prefix, backend: {service: {name: a, port: {number: 80}}}}]}
    - host: "*.example.com"
      http: {paths: [{path: /a, pathType: ImplementationSpecific, backend: {service: {name: a, port: {name: http}}}}]}
  status: {loadBalancer: {ingress: [{ip: 192.0.2.1}, {hostname: a.example.com}]}}
- apiVersion: networking.k8s.io/v1
  kind: Ingress
  metadata: {name: a, namespace: default, resourceVersion: "1", annotations: {kubernetes.io/ingress.class: a}}
  spec: {defaultBackend: {service: {name: a, port: {number: 80}}}}

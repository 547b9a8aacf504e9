: "${EXERCISE:?run this with exercises/run solution --apply}"

kubectl get gatewayclasses
kubectl apply -f - <<'END'
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: web}
spec:
  gatewayClassName: pintle
  listeners: [{name: http, protocol: HTTP, port: 8000}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: web}
spec:
  parentRefs: [{name: web}]
  hostnames: [web.example]
  rules:
  - backendRefs: [{name: web, port: 80}]
  - matches: [{headers: [{name: Track, value: canary}]}]
    backendRefs: [{name: canary, port: 80}]
END

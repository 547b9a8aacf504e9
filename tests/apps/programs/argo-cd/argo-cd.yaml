apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: argo-cd}
roleRef: {kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, name: default, namespace: default}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: argocd-cm, labels: {app.kubernetes.io/part-of: argocd}}
---
apiVersion: v1
kind: Secret
metadata: {name: argocd-secret, labels: {app.kubernetes.io/part-of: argocd}}
stringData: {server.secretkey: unused}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: redis}
spec:
  selector: {matchLabels: {app: redis}}
  template:
    metadata: {labels: {app: redis}}
    spec:
      containers:
      - {name: redis, image: "apps.test/argocd:1", command: [redis-server, --protected-mode, "no"]}
---
apiVersion: v1
kind: Service
metadata: {name: redis}
spec:
  selector: {app: redis}
  ports: [{port: 6379}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: repo-server}
spec:
  selector: {matchLabels: {app: repo-server}}
  template:
    metadata: {labels: {app: repo-server}}
    spec:
      containers:
      - name: repo-server
        image: apps.test/argocd:1
        command: [argocd, "--redis=redis:6379"]
        env:
        - {name: ARGOCD_BINARY_NAME, value: argocd-repo-server}
        - {name: ARGOCD_GPG_ENABLED, value: "false"}
        startupProbe: {tcpSocket: {port: 8081}, periodSeconds: 1, failureThreshold: 300}
---
apiVersion: v1
kind: Service
metadata: {name: repo-server}
spec:
  selector: {app: repo-server}
  ports: [{port: 8081}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: controller}
spec:
  selector: {matchLabels: {app: controller}}
  template:
    metadata: {labels: {app: controller}}
    spec:
      containers:
      - name: controller
        image: apps.test/argocd:1
        command: [argocd, "--redis=redis:6379", "--repo-server=repo-server:8081", --self-heal-timeout-seconds=1]
        env: [{name: ARGOCD_BINARY_NAME, value: argocd-application-controller}]
---
apiVersion: argoproj.io/v1alpha1
kind: AppProject
metadata: {name: default}
spec:
  sourceRepos: ["*"]
  destinations: [{server: "*", namespace: default}]
---
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: site}
spec:
  project: default
  source: {repoURL: "http://git/cgi-bin/git/site", targetRevision: main, path: .}
  destination: {server: "https://kubernetes.default.svc", namespace: default}
  syncPolicy: {automated: {prune: true, selfHeal: true}}

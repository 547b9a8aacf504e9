.web: &web {selector: {matchLabels: {app: web}}}

min-available-edited:
  nodes: 1
  steps:
  - {create: Pod/a, metadata: {labels: {app: web}}}
  - {create: Pod/b, metadata: {labels: {app: web}}}
  - {create: PodDisruptionBudget/web, spec: {<<: *web, minAvailable: 2}}
  - wait: PodDisruptionBudget/web.currentHealthy=2
  - {evict: Pod/a, code: 429}
  - {patch: PodDisruptionBudget/web, spec: {minAvailable: 1}}
  - check: PodDisruptionBudget/web.disruptionsAllowed=1
  - {evict: Pod/a}
  - {evict: Pod/b, code: 429}
  - check: '!Pod/a'

percentage-follows-the-scale:
  nodes: 1
  steps:
  - {create: Deployment/web, spec: {replicas: 3}}
  - wait: Deployment/web.readyReplicas=3
  - {create: PodDisruptionBudget/web, spec: {<<: *web, maxUnavailable: 30%}}
  - {patch: Deployment/web, spec: {replicas: 4}}
  - check: PodDisruptionBudget/web.currentHealthy=4

owners-without-a-scale:
  nodes: 1
  messages: true
  steps:
  - {create: Pod/bare, metadata: {labels: {app: bare}}}
  - {create: Job/web}
  - wait: [Job/web.ready=1, Pod/bare.phase=Running]
  - {create: PodDisruptionBudget/web, spec: {<<: *web, maxUnavailable: 1}}
  - {create: PodDisruptionBudget/bare, spec: {selector: {matchLabels: {app: bare}}, maxUnavailable: 1}}
  - check: PodDisruptionBudget/web.conditions

empty-and-missing-fields:
  nodes: 1
  steps:
  - {create: Pod/a, metadata: {labels: {app: web}}}
  - wait: Pod/a.phase=Running
  - {create: PodDisruptionBudget/all, spec: {selector: {}, minAvailable: 0}}
  - {create: PodDisruptionBudget/none, spec: {minAvailable: 1}}
  - {create: PodDisruptionBudget/unbounded, spec: *web}
  - check: PodDisruptionBudget/unbounded.conditions
  - {evict: Pod/a, code: 500}

unhealthy-pod-policy:
  nodes: 1
  steps:
  - {create: Pod/a, metadata: {labels: {app: web}, annotations: {simulate: unready}, finalizers: [example.com/hold]}}
  - wait: Pod/a.phase=Running
  - {create: PodDisruptionBudget/web, spec: {<<: *web, minAvailable: 1}}
  - wait: PodDisruptionBudget/web.expectedPods=1
  - {evict: Pod/a, code: 429}
  - {patch: PodDisruptionBudget/web, spec: {unhealthyPodEvictionPolicy: AlwaysAllow}}
  - {evict: Pod/a}
  - check: Pod/a.phase=Failed

selector-edited:
  nodes: 1
  steps:
  - {create: StatefulSet/db, spec: {replicas: 2}}
  - {create: PodDisruptionBudget/web, spec: {<<: *web, minAvailable: 50%}}
  - wait: [StatefulSet/db.readyReplicas=2, PodDisruptionBudget/web.conditions]
  - {patch: PodDisruptionBudget/web, spec: {selector: {matchLabels: {app: db}}}}
  - check: PodDisruptionBudget/web.disruptionsAllowed=1

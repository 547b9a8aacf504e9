.web: &web {apiVersion: apps/v1, kind: Deployment, name: web}
.load: &load {type: External, external: {metric: {name: load}, target: {type: AverageValue, averageValue: '10'}}}
.missing: &missing {type: External, external: {metric: {name: load, selector: {matchLabels: {queue: none}}}, target: {type: Value, value: '1'}}}
.spec: &spec {scaleTargetRef: *web, maxReplicas: 4, metrics: [*load]}
.ready: &ready {wait: Deployment/web.conditions.Available=True*}
.steady: &steady HorizontalPodAutoscaler/web.conditions.AbleToScale=True ReadyForNewScale*

scales-up-to-the-maximum:
  nodes: 1
  messages: true
  steps:
  - {create: ExternalMetricValue/a, value: '80'}
  - {create: Deployment/web}
  - *ready
  - {create: HorizontalPodAutoscaler/web, spec: *spec}
  - check: [HorizontalPodAutoscaler/web.currentReplicas=4, *steady]

scale-down-is-stabilized:
  nodes: 1
  steps:
  - {create: ExternalMetricValue/a, value: '9'}
  - {create: Deployment/web, spec: {replicas: 3}}
  - *ready
  - {create: HorizontalPodAutoscaler/web, spec: *spec}
  - check: HorizontalPodAutoscaler/web.currentReplicas=3
  - {patch: HorizontalPodAutoscaler/web, spec: {behavior: {scaleDown: {stabilizationWindowSeconds: 0}}}}
  - check: [HorizontalPodAutoscaler/web.currentReplicas=1, *steady]

two-on-one-target:
  nodes: 1
  gate: true
  # On a busy machine, the scheduler may see a pod before its node.
  ignore: [events.*.FailedScheduling]
  steps:
  - {create: ExternalMetricValue/a, value: '10'}
  - {create: Deployment/web}
  - *ready
  - {create: HorizontalPodAutoscaler/web, spec: *spec}
  - wait: *steady
  - {create: HorizontalPodAutoscaler/other, spec: *spec}
  - wait: events.HorizontalPodAutoscaler/other.AmbiguousSelector
  - {patch: HorizontalPodAutoscaler/web, spec: {maxReplicas: 5}}
  - check: events.HorizontalPodAutoscaler/web.AmbiguousSelector

target-in-a-removed-version:
  nodes: 1
  steps:
  - {create: ExternalMetricValue/a, value: '10'}
  - {create: Deployment/web}
  - *ready
  - {create: HorizontalPodAutoscaler/web, spec: {<<: *spec, scaleTargetRef: {<<: *web, apiVersion: apps/v1beta2}}}
  - check: *steady

one-metric-fails:
  nodes: 1
  gate: true
  # On a busy machine, the scheduler may see a pod before its node.
  ignore: [events.*.FailedScheduling]
  steps:
  - {create: ExternalMetricValue/a, value: '10'}
  - {create: Deployment/web}
  - *ready
  - {create: HorizontalPodAutoscaler/web, spec: {<<: *spec, metrics: [*missing, *load]}}
  - check: *steady

target-missing-then-at-zero:
  nodes: 0
  steps:
  - {create: HorizontalPodAutoscaler/web, spec: *spec}
  - check: HorizontalPodAutoscaler/web.conditions
  - {create: Deployment/web, spec: {replicas: 0}}
  - check: HorizontalPodAutoscaler/web.conditions.ScalingActive

bounds-edited:
  nodes: 1
  messages: true
  steps:
  - {create: ExternalMetricValue/a, value: '6'}
  - {create: StatefulSet/db}
  - wait: StatefulSet/db.readyReplicas=1
  - create: HorizontalPodAutoscaler/web
    spec: {<<: *spec, minReplicas: 3, scaleTargetRef: {<<: *web, kind: StatefulSet, name: db}, behavior: {scaleDown: {stabilizationWindowSeconds: 0}}}
  - check: [HorizontalPodAutoscaler/web.currentMetrics.*.averageValue=2, *steady]
  - {patch: HorizontalPodAutoscaler/web, spec: {minReplicas: 2, maxReplicas: 2}}
  - check: [HorizontalPodAutoscaler/web.currentMetrics.*.averageValue=3, *steady]

scale-up-policy:
  nodes: 1
  messages: true
  steps:
  - {create: ExternalMetricValue/a, value: '40'}
  - {create: Deployment/web}
  - *ready
  - {create: HorizontalPodAutoscaler/web, spec: {<<: *spec, behavior: {scaleUp: {policies: [{type: Pods, value: 1, periodSeconds: 900}]}}}}
  - check: [HorizontalPodAutoscaler/web.currentMetrics.*.averageValue=20, *steady]

metric-within-tolerance-then-gone:
  nodes: 1
  steps:
  - {create: ExternalMetricValue/a, value: 10500m}
  - {create: Deployment/web}
  - *ready
  - {create: HorizontalPodAutoscaler/web, spec: *spec}
  - check: *steady
  - {delete: ExternalMetricValue/a}
  - check: HorizontalPodAutoscaler/web.conditions.ScalingActive=False*

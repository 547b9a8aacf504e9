.succeeds: &succeeds {metadata: {annotations: {simulate: exit-0}}}
.fails: &fails {metadata: {annotations: {simulate: exit-3}}}

fixed-completions:
  nodes: 1
  messages: true
  steps:
  - {create: Job/work, spec: {completions: 3, parallelism: 2, template: *succeeds}}
  - check: Job/work.conditions.Complete

backoff-limit:
  nodes: 1
  messages: true
  steps:
  - {create: Job/work, spec: {backoffLimit: 1, template: *fails}}
  - check: Job/work.conditions.Failed

deadline-added-later:
  nodes: 1
  messages: true
  steps:
  - {create: Job/work, spec: {parallelism: 2}}
  - wait: Job/work.ready=2
  - {patch: Job/work, spec: {activeDeadlineSeconds: 1}}
  - check: Job/work.conditions.Failed

suspend-and-resume:
  nodes: 1
  steps:
  - {create: Job/work}
  - wait: Job/work.ready=1
  - {patch: Job/work, spec: {suspend: true}}
  - check: '!Pod/*'
  - {patch: Job/work, spec: {suspend: false}}
  - check: Job/work.ready=1

pod-deleted-midway:
  nodes: 1
  steps:
  - {create: Job/work}
  - wait: Job/work.ready=1
  - {delete: Pod/work-*}
  - check: [Job/work.failed=1, Job/work.ready=1]

failure-policy:
  nodes: 1
  messages: true
  steps:
  - create: Job/work
    spec:
      podFailurePolicy:
        rules:
        - {action: Ignore, onPodConditions: [{type: DisruptionTarget}]}
        - {action: FailJob, onExitCodes: {operator: In, values: [3]}}
  - wait: Job/work.ready=1
  - {patch: Pod/work-*, metadata: {labels: {first: 'yes'}}}
  - {evict: Pod/work-*}
  - check: ['!Pod/*.metadata.labels.first', Pod/*.phase=Running]
  - {patch: Pod/work-*, <<: *fails}
  - check: Job/work.conditions.Failed

backoff-limit-per-index:
  nodes: 1
  messages: true
  steps:
  - {create: Job/work, spec: {completionMode: Indexed, completions: 2, parallelism: 2, backoffLimitPerIndex: 1}}
  - wait: Job/work.ready=2
  - {patch: Pod/work-0-*, <<: *fails}
  - {patch: Pod/work-1-*, <<: *succeeds}
  - check: [Job/work.failed=1, Job/work.ready=1, Job/work.succeeded=1]
  - {patch: Pod/work-0-*, <<: *fails}
  - check: Job/work.conditions.Failed

success-policy:
  nodes: 1
  messages: true
  steps:
  - {create: Job/work, spec: {completionMode: Indexed, completions: 3, parallelism: 3, successPolicy: {rules: [{succeededIndexes: '0'}]}}}
  - wait: Job/work.ready=3
  - {patch: Pod/work-0-*, <<: *succeeds}
  - check: Job/work.conditions.Complete

orphaned-pods-lose-their-finalizer:
  nodes: 1
  steps:
  - {create: Job/work}
  - wait: Job/work.ready=1
  - {delete: Job/work, propagationPolicy: Orphan}
  - check: '!Job/work'

pod-released-and-adopted:
  nodes: 1
  steps:
  - {create: Pod/bare, metadata: {labels: {app: work}}}
  - wait: Pod/bare.phase=Running
  - {create: Job/work, spec: {manualSelector: true, selector: {matchLabels: {app: work}}}}
  - check: Job/work.ready=1
  - {patch: Pod/bare, metadata: {labels: {app: debug}}}
  - check: Pod/work-*.phase=Running

long-name-with-indexes:
  nodes: 1
  steps:
  - {create: Job/a-name-that-is-so-long-that-a-generated-name-must-be-cut-off, spec: {completionMode: Indexed, completions: 1}}
  - check: Job/*.ready=1

restart-counts-pods-once:
  nodes: 1
  steps:
  - {create: Job/work, spec: {completions: 2}}
  - wait: Job/work.ready=1
  - {patch: Pod/work-*, <<: *succeeds}
  - check: [Job/work.succeeded=1, Job/work.ready=1]
  - stop: control-plane
  - start: control-plane
  - {patch: Pod/work-*, <<: *succeeds}
  - check: Job/work.conditions.Complete

work-queue:
  nodes: 1
  steps:
  - {create: Job/work, spec: {parallelism: 2}}
  - wait: Job/work.ready=2
  - {patch: Pod/work-*, limit: 1, <<: *succeeds}
  - check: Job/work.succeeded=1
  - {patch: Pod/work-*, where: phase=Running, <<: *fails}
  - check: Job/work.conditions.Complete

elastic-indexes:
  nodes: 1
  steps:
  - {create: Job/work, spec: {completionMode: Indexed, completions: 3, parallelism: 3}}
  - wait: Job/work.ready=3
  - {patch: Pod/work-2-*, <<: *succeeds}
  - wait: Job/work.succeeded=1
  - {patch: Job/work, spec: {completions: 1, parallelism: 1}}
  - check: Job/work.active=1

replacement-waits-for-failure:
  nodes: 1
  steps:
  - {create: Job/work, spec: {podReplacementPolicy: Failed, template: {metadata: {annotations: {simulate: stuck}}}}}
  - wait: Job/work.ready=1
  - {delete: Pod/work-*}
  - check: Job/work.terminating=1
  - {patch: Pod/work-*, <<: *fails}
  - check: [Job/work.failed=1, Job/work.ready=1]

max-failed-indexes:
  nodes: 1
  messages: true
  steps:
  - create: Job/work
    spec:
      {completionMode: Indexed, completions: 2, parallelism: 2, backoffLimitPerIndex: 5, maxFailedIndexes: 0,
       podFailurePolicy: {rules: [{action: FailIndex, onExitCodes: {operator: NotIn, values: [1]}}]}}
  - wait: Job/work.ready=2
  - {patch: Pod/work-1-*, <<: *fails}
  - check: Job/work.conditions.Failed

ttl-lowered:
  nodes: 1
  steps:
  - {create: Job/work, spec: {ttlSecondsAfterFinished: 900, template: *succeeds}}
  - wait: Job/work.conditions.Complete
  - {patch: Job/work, spec: {ttlSecondsAfterFinished: 0}}
  - check: '!Job/work'

nothing-to-run:
  nodes: 0
  steps:
  - {create: Job/foreign, spec: {managedBy: example.com/queue}}
  - {create: Job/empty, spec: {completions: 0}}
  - {create: Job/idle, spec: {parallelism: 0}}
  - {create: Job/held, spec: {suspend: true, activeDeadlineSeconds: 1}}
  - check: Job/empty.conditions.Complete

restarts-reach-the-backoff-limit:
  nodes: 1
  steps:
  - {create: Job/work, spec: {backoffLimit: 2, template: {spec: {restartPolicy: OnFailure}}}}
  - wait: Job/work.ready=1
  - {patch: Pod/work-*, subresource: status, status: {containerStatuses: [{name: c, restartCount: 2, state: {running: {}}}]}}
  - check: Job/work.conditions.Failed

deadline-without-retries:
  nodes: 1
  steps:
  - {create: Job/work, spec: {backoffLimit: 0}}
  - check: Job/work.ready=1
  - {patch: Job/work, spec: {activeDeadlineSeconds: 1}}
  - check: Job/work.conditions.Failed

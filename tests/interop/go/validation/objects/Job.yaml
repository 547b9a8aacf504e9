- apiVersion: batch/v1
  kind: Job
  metadata: {name: a, namespace: default, resourceVersion: "1", uid: u}
  spec:
    parallelism: 2
    completions: 3
    backoffLimit: 3
    activeDeadlineSeconds: 100
    ttlSecondsAfterFinished: 10
    template: {metadata: {labels: {app: a}}, spec: {restartPolicy: Never, containers: [{name: a, image: a}]}}
- apiVersion: batch/v1
  kind: Job
  metadata: {name: a, namespace: default, resourceVersion: "1", uid: u}
  spec:
    manualSelector: true
    selector: {matchLabels: {app: a}}
    completionMode: Indexed
    parallelism: 3
    completions: 3
    backoffLimitPerIndex: 1
    maxFailedIndexes: 2
    podReplacementPolicy: Failed
    podFailurePolicy: {rules: [{action: FailJob, onExitCodes: {containerName: a, operator: In, values: [1, 2]}}, {action: Ignore, onPodConditions: [{type: DisruptionTarget, status: "True"}]}]}
    successPolicy: {rules: [{succeededIndexes: "0,2", succeededCount: 1}]}
    template: {metadata: {labels: {app: a}}, spec: {restartPolicy: Never, containers: [{name: a, image: a}]}}
- apiVersion: batch/v1
  kind: Job
  metadata: {name: a, namespace: default, resourceVersion: "1", uid: u}
  spec: {manualSelector: true, selector: {matchLabels: {app: a}}, completions: 2, suspend: false, template: {metadata: {labels: {app: a}}, spec: {restartPolicy: Never, containers: [{name: a, image: a}]}}}
  status: {active: 1, ready: 1, terminating: 0, succeeded: 1, failed: 1, startTime: "2026-01-01T00:00:00Z", uncountedTerminatedPods: {succeeded: [a], failed: [b]}, conditions: [{type: Suspended, status: "False"}]}
- apiVersion: batch/v1
  kind: Job
  metadata: {name: a, namespace: default, resourceVersion: "1", uid: u}
  spec: {manualSelector: true, selector: {matchLabels: {app: a}}, completions: 2, suspend: true, template: {metadata: {labels: {app: a}}, spec: {restartPolicy: Never, containers: [{name: a, image: a}]}}}
  status: {startTime: "2026-01-01T00:01:00Z", conditions: [{type: Suspended, status: "True"}]}
- apiVersion: batch/v1
  kind: Job
  metadata: {name: a, namespace: default, resourceVersion: "1", uid: u}
  spec: {manualSelector: true, selector: {matchLabels: {app: a}}, completions: 2, template: {metadata: {labels: {app: a}}, spec: {restartPolicy: Never, containers: [{name: a, image: a}]}}}
  status: {succeeded: 2, ready: 0, terminating: 0, startTime: "2026-01-01T00:00:00Z", completionTime: "2026-01-01T00:01:00Z", conditions: [{type: SuccessCriteriaMet, status: "True"}, {type: Complete, status: "True"}]}
- apiVersion: batch/v1
  kind: Job
  metadata: {name: a, namespace: default, resourceVersion: "1", uid: u}
  spec: {manualSelector: true, selector: {matchLabels: {app: a}}, completions: 6, completionMode: Indexed, backoffLimitPerIndex: 1, template: {metadata: {labels: {app: a}}, spec: {restartPolicy: Never, containers: [{name: a, image: a}]}}}
  status: {succeeded: 2, failed: 2, completedIndexes: "0-1,5", failedIndexes: "2,4", startTime: "2026-01-01T00:00:00Z", conditions: [{type: FailureTarget, status: "True"}, {type: Failed, status: "True"}]}
- apiVersion: batch/v1
  kind: Job
  metadata: {name: a, namespace: default, resourceVersion: "1", uid: u}
  spec: {manualSelector: true, selector: {matchLabels: {app: a}}, completions: 6, parallelism: 6, completionMode: Indexed, backoffLimitPerIndex: 1, successPolicy: {rules: [{succeededCount: 1}]}, template: {metadata: {labels: {app: a}}, spec: {restartPolicy: Never, containers: [{name: a, image: a}]}}}
  status: {succeeded: 1, completedIndexes: "2-4", failedIndexes: "0,3-5", startTime: "2026-01-01T00:01:00Z", completionTime: "2026-01-01T00:00:00Z", conditions: [{type: Complete, status: "True"}]}

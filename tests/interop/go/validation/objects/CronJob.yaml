- apiVersion: batch/v1
  kind: CronJob
  metadata: {name: a, namespace: default, resourceVersion: "1"}
  spec:
    schedule: "*/5 * * * *"
    timeZone: Etc/UTC
    concurrencyPolicy: Forbid
    startingDeadlineSeconds: 10
    successfulJobsHistoryLimit: 1
    failedJobsHistoryLimit: 1
    jobTemplate:
      spec:
        backoffLimit: 3
        template: {spec: {restartPolicy: OnFailure, containers: [{name: a, image: a}]}}
  status: {lastScheduleTime: "2026-01-01T00:00:00Z"}

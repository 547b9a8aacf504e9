# A yearly schedule whose last run is moved into the past is due at once, and only once.
.yearly: &yearly {schedule: 0 0 1 7 *, timeZone: Etc/UTC}
.overdue: &overdue {patch: CronJob/report, subresource: status, status: {lastScheduleTime: '2020-01-01T00:00:00Z'}}

missed-runs-start-one-job:
  nodes: 1
  steps:
  - {create: CronJob/report, spec: {<<: *yearly, suspend: true, jobTemplate: {metadata: {labels: {team: a}, annotations: {note: b}}}}}
  - *overdue
  - {patch: CronJob/report, spec: {suspend: false}}
  - check: Job/*.ready=1
  - {patch: Pod/report-*, metadata: {annotations: {simulate: exit-0}}}
  - check: CronJob/report.lastSuccessfulTime

active-job-deleted:
  nodes: 1
  steps:
  - {create: CronJob/report, spec: *yearly}
  - *overdue
  - wait: Job/*.ready=1
  - {delete: Job/report-*, propagationPolicy: Background}
  - check: '!CronJob/report.active'

forbid-then-replace:
  nodes: 1
  steps:
  - {create: CronJob/report, spec: {<<: *yearly, concurrencyPolicy: Forbid}}
  - *overdue
  - check: Job/*.ready=1
  - {patch: CronJob/report, spec: {schedule: 1 0 1 7 *, jobTemplate: {metadata: {labels: {run: second}}}}}
  - check: []
  - {patch: CronJob/report, metadata: {labels: {edited: again}}}
  - check: events.CronJob/report.JobAlreadyActive
  - {patch: CronJob/report, spec: {concurrencyPolicy: Replace}}
  - check: Job/*.metadata.labels.run=second

job-started-by-hand:
  nodes: 1
  steps:
  - {create: CronJob/report, spec: *yearly}
  - {create: Job/manual, metadata: {ownerReferences: [{apiVersion: batch/v1, kind: CronJob, name: report, uid: $UID(CronJob/report), controller: true}]}}
  - check: Job/manual.ready=1
  - {patch: Pod/manual-*, metadata: {annotations: {simulate: exit-0}}}
  - check: Job/manual.conditions.Complete

starting-deadline-removed:
  nodes: 1
  steps:
  - {create: CronJob/report, spec: {<<: *yearly, startingDeadlineSeconds: 10}}
  - *overdue
  - check: []
  - {patch: CronJob/report, spec: {startingDeadlineSeconds: null}}
  - check: Job/*.ready=1

history-limit-lowered:
  nodes: 1
  steps:
  - {create: CronJob/report, spec: {<<: *yearly, jobTemplate: {spec: {backoffLimit: 0, template: {metadata: {annotations: {simulate: exit-1}}}}}}}
  - *overdue
  - check: Job/*.conditions.Failed
  - {patch: CronJob/report, spec: {failedJobsHistoryLimit: 0}}
  - check: '!Pod/*'

job-over-quota:
  nodes: 1
  steps:
  - {create: ResourceQuota/none, spec: {hard: {count/jobs.batch: '0'}}}
  - wait: ResourceQuota/none.used
  - {create: CronJob/report, spec: *yearly}
  - *overdue
  - check: events.CronJob/report.FailedCreate
  - {delete: ResourceQuota/none}
  - check: Job/*.ready=1

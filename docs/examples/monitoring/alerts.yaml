# Alerts for Pintle's servers, backups, volumes and certificates. Without the Prometheus Operator, `spec` is a rules file.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: pintle
  labels: {release: kube-prometheus-stack}
spec:
  groups:
    - name: pintle
      rules:
        # A lost server leaves the `kubernetes` Service, so its targets disappear instead of being down.
        - alert: PintleServerLost
          expr: min by (cluster, server) (pintle_server_reachable) == 0
          for: 3m
          labels: {severity: critical}
          annotations:
            summary: A server is unreachable from another.
            description: >-
              Server {{ $labels.server }} does not respond. Start it, or run `pintle server remove` and join another.
        - alert: PintleServerProblem
          expr: pintle_server_problem{reason=~"DiskFull|SplitMembership"} == 1
          for: 2m
          labels: {severity: critical}
          annotations:
            summary: A server has a full disk or a split membership.
            description: >-
              Server {{ $labels.instance }} reports {{ $labels.reason }}. `pintle status` has the remedy.
        - alert: PintleStoreAlmostFull
          expr: pintle_server_problem{reason="StoreAlmostFull"} == 1
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: The store has used over 80 % of its quota.
            description: >-
              Delete objects, or raise `--etcd-arg quota-backend-bytes` on {{ $labels.instance }} and the other servers.
        - alert: PintleBackupFailing
          expr: pintle_server_problem{reason="BackupFailed"} == 1
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: Scheduled snapshots fail.
            description: >-
              Server {{ $labels.instance }} fails to take, upload or prune snapshots. `pintle status` has the cause.
        - alert: PintleStoreBackupFailing
          expr: increase(pintle_snapshot_failures_total[15m]) > 0 and on (job, instance) etcd_server_has_leader
          for: 20m
          labels: {severity: warning}
          annotations:
            summary: Scheduled snapshots of a store member fail.
            description: >-
              Member {{ $labels.instance }} fails to take, upload or prune snapshots. Its log has the cause.
        - alert: PintleAuditLinesLost
          expr: increase(pintle_audit_lost_lines_total[15m]) > 0
          labels: {severity: warning}
          annotations:
            summary: The store's audit log lacks calls.
            description: >-
              Member {{ $labels.instance }} cannot write its audit log. Check the space on that disk.
        - alert: PintleBackupStale
          expr: >-
            time() - pintle_snapshot_last_success_timestamp_seconds
            > ignoring (storage) group_left () 2 * (pintle_snapshot_interval_seconds > 0)
          for: 15m
          labels: {severity: critical}
          annotations:
            summary: Two scheduled snapshots in a row are missing.
            description: >-
              The newest {{ $labels.storage }} snapshot of server {{ $labels.instance }} is {{ $value | humanizeDuration }} old.
        - alert: PintleVolumeBackupStale
          expr: >-
            time() - max by (namespace, persistentvolumeclaim) (pintle_volume_backup_last_success_timestamp_seconds)
            > 2 * scalar(max(pintle_snapshot_interval_seconds > 0))
          for: 1h
          labels: {severity: critical}
          annotations:
            summary: A local volume has missed two backups in a row, or has never had one.
            description: >-
              PVC {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} has no recent backup. `pintle status` has the cause.
        - alert: PintleVolumeNotBackedUp
          expr: max by (namespace, persistentvolumeclaim, reason) (pintle_volume_backup_problem{reason!="Stale"}) == 1
          for: 1h
          labels: {severity: critical}
          annotations:
            summary: A claim has no backup that can be restored.
            description: >-
              PVC {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }}: {{ $labels.reason }}. `pintle status` has the remedy.
        - alert: PintleVolumeBackupDamaged
          expr: increase(pintle_volume_backup_damages_total[1d]) > 0
          labels: {severity: warning}
          annotations:
            summary: Files of a backup were lost or corrupt.
            description: >-
              Server {{ $labels.instance }} makes a complete backup again, but earlier ones may be lost. Check its bucket or disk.
        - alert: PintleVolumeUnhealthy
          expr: pintle_volume_problem{reason!="VolumeSizeExceeded"} == 1
          for: 5m
          labels: {severity: critical}
          annotations:
            summary: A local volume is missing or damaged, or cannot be created or grown.
            description: >-
              PVC {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} reports {{ $labels.reason }}. See its Events.
        - alert: PintleVolumeOverSize
          expr: pintle_volume_problem{reason="VolumeSizeExceeded"} == 1
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: A local volume holds more than its size.
            description: >-
              Delete files of PVC {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }}, or raise its request.
        - alert: PintleVolumesOvercommitted
          expr: pintle_volumes_overcommitted == 1
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: Sparse volume images may grow by more than their disk has free.
            description: >-
              Volumes on {{ $labels.instance }} lose writes if the disk fills up. See `pintle volume list`.
        # A server's API server and kubelet both export its certificates, so the port is dropped.
        - alert: PintleCertificateNotRenewed
          expr: >-
            max by (cluster, host, name) (label_replace(
              pintle_certificate_renewal_due == 1,
              "host", "$1", "instance", "(.*?)(:[0-9]+)?"))
          for: 1h
          labels: {severity: warning}
          annotations:
            summary: A certificate is past the time of its renewal.
            description: >-
              pki/{{ $labels.name }}.crt on {{ $labels.host }} was not renewed. Search its log for "failed to renew".
        - alert: PintleCertificateExpiring
          expr: >-
            max by (cluster, host, name) (label_replace(
              pintle_certificate_expiration_timestamp_seconds - time() < 7 * 86400 and pintle_certificate_renewal_due == 1,
              "host", "$1", "instance", "(.*?)(:[0-9]+)?"))
          for: 5m
          labels: {severity: critical}
          annotations:
            summary: A certificate that was not renewed expires within a week.
            description: >-
              pki/{{ $labels.name }}.crt on {{ $labels.host }} expires in {{ $value | humanizeDuration }}.

# Prometheus alert rules for chorad. Scrape each cluster as one job whose name contains
# "chorad" or "etcd". The `runbook` annotation names the manual's section for the alert.
#
# increase() misses the events before a counter's first sample. The rules for rare events
# therefore use the whole value of a counter that is new: `X unless count_over_time(...)`.
# A counter is new after ten minutes without a sample, so one failed scrape does not fire them.
groups:
  - name: chorad-availability
    rules:
      - alert: ChoradNoLeader
        expr: etcd_server_has_leader == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has no leader and cannot serve writes."
          runbook: docs/monitoring.md#choradnoleader
      - alert: ChoradMemberDown
        expr: up{job=~".*(chorad|etcd).*"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped."
          runbook: docs/monitoring.md#choradmemberdown
      # With all members down, no member is left to report that it has no leader.
      - alert: ChoradMajorityDown
        expr: avg by (job) (up{job=~".*(chorad|etcd).*"}) <= 0.5
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Half or more of the members of {{ $labels.job }} cannot be scraped."
          runbook: docs/monitoring.md#choradmajoritydown
      # Service discovery drops a deleted or unscheduled pod, which leaves no `up` of 0.
      - alert: ChoradMemberAbsent
        expr: max by (job) (sum by (job, instance) (etcd_network_known_peers)) > count by (job) (up)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has more members than scrape targets."
          runbook: docs/monitoring.md#choradmemberabsent
      - alert: ChoradMetricsAbsent
        expr: absent(up{job=~".*(chorad|etcd).*"})
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Prometheus has no scrape target for any member."
          runbook: docs/monitoring.md#choradmetricsabsent
      - alert: ChoradLeaderChanges
        expr: max by (job) (increase(etcd_server_leader_changes_seen_total[15m])) > 4
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The leader of {{ $labels.job }} changed at least 4 times in 15 minutes."
          runbook: docs/monitoring.md#choradleaderchanges
      - alert: ChoradOverloaded
        expr: sum by (job, instance) (rate(chorad_overload_refused_total[2m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refuses requests because its queues are full."
          runbook: docs/monitoring.md#choradoverloaded
      - alert: ChoradFileDescriptors
        expr: process_open_fds{job=~".*(chorad|etcd).*"} / process_max_fds > 0.7
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} uses more than 70% of its file descriptors."
          runbook: docs/monitoring.md#choradfiledescriptors
      - alert: ChoradCertificateExpiring
        expr: chorad_tls_certificate_expiry_seconds < 14 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.file }} on {{ $labels.instance }} expires within 14 days."
          runbook: docs/monitoring.md#choradcertificateexpiring

      - alert: ChoradClientCertificateExpiring
        expr: min by (job, user) (chorad_client_certificate_renew_within_seconds)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A certificate of the user {{ $labels.user }} of {{ $labels.job }} expires within 30 days."
          runbook: docs/monitoring.md#choradclientcertificateexpiring

  - name: chorad-storage
    rules:
      - alert: ChoradSlowFsync
        expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m])) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The p99 of WAL syncs on {{ $labels.instance }} is above 50 ms."
          runbook: docs/monitoring.md#choradslowfsync
      # A member without a quota reports -1, or 0 in older releases.
      # The lower bound keeps the first load of a new cluster from firing the forecast.
      - alert: ChoradQuotaForecast
        expr: |
          etcd_mvcc_db_total_size_in_bytes / (etcd_server_quota_backend_bytes > 0) > 0.8
          or
          (
            etcd_mvcc_db_total_size_in_bytes / (etcd_server_quota_backend_bytes > 0) > 0.25
            and
            predict_linear(etcd_mvcc_db_total_size_in_bytes[2h], 4 * 3600) > etcd_server_quota_backend_bytes
          )
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is above 80% of its quota, or will reach the quota within 4 hours."
          runbook: docs/monitoring.md#choradquotaforecast
      # A large put is refused long before the prefix is nearly full. A folder's counter appears with
      # its first refusal, which increase() does not see.
      - alert: ChoradSpaceLimit
        expr: |
          max by (job, prefix) (chorad_space_used_bytes / (chorad_space_limit_bytes > 0)) > 0.9
          or
          sum by (job, prefix) (increase(chorad_space_refused_writes_total[10m])) > 0
          or
          sum by (job, prefix) (
            (chorad_space_refused_writes_total > 0 unless chorad_space_refused_writes_total offset 10m)
            and on (job, instance) (up offset 10m == 1)
          )
        labels: {severity: warning}
        annotations:
          summary: "The prefix {{ $labels.prefix }} of {{ $labels.job }} is above 90% of its limit, or writes there are refused."
          runbook: docs/monitoring.md#choradspacelimit
      - alert: ChoradAlarm
        expr: max by (job, alarm) (chorad_alarm_active) == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has the {{ $labels.alarm }} alarm and refuses writes."
          runbook: docs/monitoring.md#choradalarm
      - alert: ChoradAuditLogGap
        expr: |
          sum without (kind) (
            (chorad_audit_dropped_lines_total > 0
              unless count_over_time(chorad_audit_dropped_lines_total[10m] offset 10m))
            or increase(chorad_audit_dropped_lines_total[10m])
          ) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has lost lines of its audit log."
          runbook: docs/monitoring.md#choradauditloggap

  - name: chorad-integrity
    rules:
      - alert: ChoradHashMismatch
        expr: |
          sum by (job) (
            (chorad_hash_mismatches_total > 0
              unless count_over_time(chorad_hash_mismatches_total[10m] offset 1h))
            or increase(chorad_hash_mismatches_total[1h])
          ) > 0
        labels: {severity: critical}
        annotations:
          summary: "Members of {{ $labels.job }} had different hashes within the last hour."
          runbook: docs/monitoring.md#choradhashmismatch
      - alert: ChoradRepairInProgress
        expr: chorad_store_repair_in_progress == 1 or chorad_rejoin_in_progress == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has been repairing or rejoining for 5 minutes."
          runbook: docs/monitoring.md#choradrepairinprogress
      - alert: ChoradDiskDamage
        expr: |
          time() - chorad_store_last_repair_timestamp_seconds < 86400
            and chorad_store_last_repair_timestamp_seconds > 0
          or
          sum without (part) (chorad_scrub_findings_total{part="wal"}) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} repaired its database within the last day, or has a damaged WAL."
          runbook: docs/monitoring.md#choraddiskdamage
      - alert: ChoradScrubOverdue
        expr: chorad_scrub_age_seconds > 2 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not completed a scrub for 2 days."
          runbook: docs/monitoring.md#choradscruboverdue
      - alert: ChoradPeerRefused
        expr: |
          (
            (chorad_peer_identity_conflicts_total > 0
              unless count_over_time(chorad_peer_identity_conflicts_total[10m] offset 10m))
            or increase(chorad_peer_identity_conflicts_total[10m])
          ) > 0
          or
          sum without (reason) (
            (chorad_peer_refused_messages_total > 0
              unless count_over_time(chorad_peer_refused_messages_total[10m] offset 10m))
            or increase(chorad_peer_refused_messages_total[10m])
          ) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} refused a peer or its messages."
          runbook: docs/monitoring.md#choradpeerrefused
      - alert: ChoradSeparateClusters
        expr: chorad_separate_peers > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} and one of its peers serve as separate clusters."
          runbook: docs/monitoring.md#choradseparateclusters

  - name: chorad-backup
    rules:
      - alert: ChoradBackupLag
        expr: max by (job) (chorad_backup_lag_seconds) > 60
        labels: {severity: critical}
        annotations:
          summary: "The backup of {{ $labels.job }} lacks writes that are older than a minute."
          runbook: docs/monitoring.md#choradbackuplag
      - alert: ChoradBackupNotOK
        expr: max by (job) (chorad_backup_ok) == 0 and max by (job) (chorad_backup_enabled) == 1
        for: 30m
        labels: {severity: critical}
        annotations:
          summary: "The backup of {{ $labels.job }} has been failing or without a usable base for 30 minutes."
          runbook: docs/monitoring.md#choradbackupnotok
      - alert: ChoradBackupGap
        expr: |
          sum by (job) (
            (chorad_backup_gaps_total > 0
              unless count_over_time(chorad_backup_gaps_total[10m] offset 1h))
            or increase(chorad_backup_gaps_total[1h])
          ) > 0
        labels: {severity: warning}
        annotations:
          summary: "The backup of {{ $labels.job }} has a new range that cannot be restored."
          runbook: docs/monitoring.md#choradbackupgap
      - alert: ChoradBackupConflict
        expr: |
          sum by (job) (
            (chorad_backup_conflicts_total > 0
              unless count_over_time(chorad_backup_conflicts_total[10m] offset 1h))
            or increase(chorad_backup_conflicts_total[1h])
          ) > 0
        labels: {severity: critical}
        annotations:
          summary: "Another cluster writes to the backup of {{ $labels.job }}."
          runbook: docs/monitoring.md#choradbackupconflict
      # The delay leaves a day for the first verification of a new backup.
      - alert: ChoradBackupNotVerified
        expr: |
          time() - max by (job) (chorad_backup_last_verification_timestamp_seconds) > 7 * 86400
          and
          max by (job) (chorad_backup_enabled) == 1
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: "The backup of {{ $labels.job }} has not been verified for more than a week."
          runbook: docs/monitoring.md#choradbackupnotverified

# Cases for `promtool test rules`: each alert stays quiet, fires and clears. They query ALERTS,
# so that they do not repeat the text of the annotations.
rule_files: [../../../../packaging/prometheus/alerts.yml]
evaluation_interval: 1m
tests:
  # An election does not fire; a minute without a leader does.
  - name: ChoradNoLeader
    interval: 1m
    input_series:
      - {series: 'etcd_server_has_leader{job="chorad", instance="a"}', values: 1 0 1 0 0 0 1}
    promql_expr_test:
      - expr: &ChoradNoLeader 'sum without (alertname, alertstate, severity) (ALERTS{alertname="ChoradNoLeader", alertstate="firing"})'
        eval_time: 1m
        exp_samples: []
      - {expr: *ChoradNoLeader, eval_time: 4m, exp_samples: [{labels: '{job="chorad", instance="a"}', value: 1}]}
      - {expr: *ChoradNoLeader, eval_time: 6m, exp_samples: []}
  # Other jobs are ignored.
  - name: ChoradMemberDown
    interval: 1m
    input_series:
      - {series: 'up{job="chorad", instance="a"}', values: 1 0 0 0 1}
      - {series: 'up{job="web", instance="w"}', values: 0x5}
    promql_expr_test:
      - expr: &ChoradMemberDown 'sum without (alertname, alertstate, severity) (ALERTS{alertname="ChoradMemberDown", alertstate="firing"})'
        eval_time: 1m
        exp_samples: []
      - {expr: *ChoradMemberDown, eval_time: 2m, exp_samples: [{labels: '{job="chorad", instance="a"}', value: 1}]}
      - {expr: *ChoradMemberDown, eval_time: 4m, exp_samples: []}
  # One of three is not a majority.
  - name: ChoradMajorityDown
    interval: 1m
    input_series:
      - {series: 'up{job="chorad", instance="a"}', values: 0x9}
      - {series: 'up{job="chorad", instance="b"}', values: 1 1 1 0 0 0 1}
      - {series: 'up{job="chorad", instance="c"}', values: 1x9}
    promql_expr_test:
      - expr: &ChoradMajorityDown 'sum without (alertname, alertstate, severity) (ALERTS{alertname="ChoradMajorityDown", alertstate="firing"})'
        eval_time: 2m
        exp_samples: []
      - {expr: *ChoradMajorityDown, eval_time: 4m, exp_samples: [{labels: '{job="chorad"}', value: 1}]}
      - {expr: *ChoradMajorityDown, eval_time: 6m, exp_samples: []}
  # A removed member, which has the value 0, is not absent.
  - name: ChoradMemberAbsent
    interval: 1m
    input_series:
      - {series: 'etcd_network_known_peers{job="chorad", instance="a", Remote="a"}', values: 1x30}
      - {series: 'etcd_network_known_peers{job="chorad", instance="a", Remote="b"}', values: 1x19 0x10}
      - {series: 'up{job="chorad", instance="a"}', values: 1x30}
      - {series: 'up{job="chorad", instance="b"}', values: 1x9 stale}
    promql_expr_test:
      - expr: &ChoradMemberAbsent 'sum without (alertname, alertstate, severity) (ALERTS{alertname="ChoradMemberAbsent", alertstate="firing"})'
        eval_time: 14m
        exp_samples: []
      - {expr: *ChoradMemberAbsent, eval_time: 16m, exp_samples: [{labels: '{job="chorad"}', value: 1}]}
      - {expr: *ChoradMemberAbsent, eval_time: 21m, exp_samples: []}
  # Another job's targets do not count.
  - name: ChoradMetricsAbsent
    interval: 1m
    input_series:
      - {series: 'up{job="chorad", instance="a"}', values: 1x9 stale _x9 1x5}
      - {series: 'up{job="web", instance="w"}', values: 1x30}
    promql_expr_test:
      - expr: &ChoradMetricsAbsent 'sum without (alertname, alertstate, severity) (ALERTS{alertname="ChoradMetricsAbsent", alertstate="firing"})'
        eval_time: 14m
        exp_samples: []
      - {expr: *ChoradMetricsAbsent, eval_time: 16m, exp_samples: [{labels: '{}', value: 1}]}
      - {expr: *ChoradMetricsAbsent, eval_time: 22m, exp_samples: []}
  # A rolling restart causes up to three changes.
  - name: ChoradLeaderChanges
    interval: 1m
    input_series:
      - {series: 'etcd_server_leader_changes_seen_total{job="chorad", instance="a"}', values: 1x15 2 3 4x27 5+1x9 14x30}
    promql_expr_test:
      - expr: &ChoradLeaderChanges 'sum without (alertname, alertstate, severity) (ALERTS{alertname="ChoradLeaderChanges", alertstate="firing"})'
        eval_time: 25m
        exp_samples: []
      - {expr: *ChoradLeaderChanges, eval_time: 58m, exp_samples: [{labels: '{job="chorad"}', value: 1}]}
      - {expr: *ChoradLeaderChanges, eval_time: 80m, exp_samples: []}
  # A short burst does not fire.
  - name: ChoradOverloaded
    interval: 30s
    input_series:
      - {series: 'chorad_overload_refused_total{job="chorad", instance="a"}', values: 0 0 50x18 60+10x19 250x20}
    promql_expr_test:
      - expr: &ChoradOverloaded 'sum without (alertname, alertstate, severity) (ALERTS{alertname="ChoradOverloaded", alertstate="firing"})'
        eval_time: 6m
        exp_samples: []
      - {expr: *ChoradOverloaded, eval_time: 17m, exp_samples: [{labels: '{job="chorad", instance="a"}', value: 1}]}
      - {expr: *ChoradOverloaded, eval_time: 25m, exp_samples: []}
  - name: ChoradFileDescriptors
    interval: 1m
    input_series:
      - {series: 'process_open_fds{job="chorad", instance="a"}', values: 600x14 800x14 100x5}
      - {series: 'process_max_fds{job="chorad", instance="a"}', values: 1000x40}
    promql_expr_test:
      - expr: &ChoradFileDescriptors 'sum without (alertname, alertstate, severity) (ALERTS{alertname="ChoradFileDescriptors", alertstate="firing"})'
        eval_time: 14m
        exp_samples: []
      - {expr: *ChoradFileDescriptors, eval_time: 26m, exp_samples: [{labels: '{job="chorad", instance="a"}', value: 1}]}
      - {expr: *ChoradFileDescriptors, eval_time: 31m, exp_samples: []}
  # Rotation clears the alert.
  - name: ChoradCertificateExpiring
    interval: 1m
    input_series:
      - {series: 'chorad_tls_certificate_expiry_seconds{job="chorad", instance="a", file="peer.pem"}', values: 1210200-60x29 7776000x5}
    promql_expr_test:
      - expr: &ChoradCertificateExpiring 'sum without (alertname, alertstate, severity) (ALERTS{alertname="ChoradCertificateExpiring", alertstate="firing"})'
        eval_time: 10m
        exp_samples: []
      - {expr: *ChoradCertificateExpiring, eval_time: 25m, exp_samples: [{labels: '{job="chorad", instance="a", file="peer.pem"}', value: 1}]}
      - {expr: *ChoradCertificateExpiring, eval_time: 31m, exp_samples: []}
  # Every sync takes 64 to 128 ms from minute 20 to minute 40.
  - name: ChoradSlowFsync
    interval: 1m
    input_series:
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="chorad", instance="a", le="0.008"}', values: 0+60x20 1200x19 1260+60x19}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="chorad", instance="a", le="0.064"}', values: 0+60x20 1200x19 1260+60x19}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="chorad", instance="a", le="0.128"}', values: 0+60x60}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="chorad", instance="a", le="+Inf"}', values: 0+60x60}
    promql_expr_test:
      - expr: &ChoradSlowFsync 'sum without (alertname, alertstate, severity) (ALERTS{alertname="ChoradSlowFsync", alertstate="firing"})'
        eval_time: 20m
        exp_samples: []
      - {expr: *ChoradSlowFsync, eval_time: 35m, exp_samples: [{labels: '{job="chorad", instance="a"}', value: 1}]}
      - {expr: *ChoradSlowFsync, eval_time: 50m, exp_samples: []}
  # Steady growth fires at half the quota; a stable size of half does not.
  - name: ChoradQuotaForecast
    interval: 1m
    input_series:
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="chorad", instance="a"}', values: 0+5x120}
      - {series: 'etcd_server_quota_backend_bytes{job="chorad", instance="a"}', values: 1000x120}
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="chorad", instance="b"}', values: 500x120}
      - {series: 'etcd_server_quota_backend_bytes{job="chorad", instance="b"}', values: 1000x120}
    promql_expr_test:
      - expr: &ChoradQuotaForecast 'sum without (alertname, alertstate, severity) (ALERTS{alertname="ChoradQuotaForecast", alertstate="firing"})'
        eval_time: 40m
        exp_samples: []
      - {expr: *ChoradQuotaForecast, eval_time: 100m, exp_samples: [{labels: '{job="chorad", instance="a"}', value: 1}]}
  # A stable size above 80% fires until a defragmentation.
  - name: ChoradQuotaForecast
    interval: 1m
    input_series:
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="chorad", instance="a"}', values: 850x20 300x5}
      - {series: 'etcd_server_quota_backend_bytes{job="chorad", instance="a"}', values: 1000x30}
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="chorad", instance="no quota"}', values: 850+5x30}
      - {series: 'etcd_server_quota_backend_bytes{job="chorad", instance="no quota"}', values: -1x30}
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="chorad", instance="older"}', values: 850+5x30}
      - {series: 'etcd_server_quota_backend_bytes{job="chorad", instance="older"}', values: 0x30}
    promql_expr_test:
      - expr: &ChoradQuotaForecast 'sum without (alertname, alertstate, severity) (ALERTS{alertname="ChoradQuotaForecast", alertstate="firing"})'
        eval_time: 15m
        exp_samples: [{labels: '{job="chorad", instance="a"}', value: 1}]
      - {expr: *ChoradQuotaForecast, eval_time: 22m, exp_samples: []}
  # A certificate that has expired has a negative value, and still fires.
  - name: ChoradClientCertificateExpiring
    interval: 1m
    input_series:
      - {series: 'chorad_client_certificate_renew_within_seconds{job="chorad", instance="a", user="shop"}', values: 300-60x30}
      - {series: 'chorad_client_certificate_renew_within_seconds{job="chorad", instance="b", user="shop"}', values: 9000-60x30}
    promql_expr_test:
      - expr: &ChoradClientCertificateExpiring 'sum without (alertname, alertstate, severity) (ALERTS{alertname="ChoradClientCertificateExpiring", alertstate="firing"})'
        eval_time: 9m
        exp_samples: []
      - {expr: *ChoradClientCertificateExpiring, eval_time: 11m, exp_samples: [{labels: '{job="chorad", user="shop"}', value: 1}]}

  # A prefix with a limit of 0 fires only if a client tries to write there.
  - name: ChoradSpaceLimit
    interval: 1m
    input_series:
      - {series: 'chorad_space_limit_bytes{job="chorad", instance="a", prefix="/a/"}', values: 100x30}
      - {series: 'chorad_space_used_bytes{job="chorad", instance="a", prefix="/a/"}', values: 90 91 10x28}
      - {series: 'chorad_space_limit_bytes{job="chorad", instance="a", prefix="/b/"}', values: 0x30}
      - {series: 'chorad_space_used_bytes{job="chorad", instance="a", prefix="/b/"}', values: 50x30}
      - {series: 'chorad_space_refused_writes_total{job="chorad", instance="a", prefix="/b/"}', values: 0x4 1x25}
      # A folder's series begins with its first refusal. A new target may have old refusals.
      - {series: 'chorad_space_refused_writes_total{job="chorad", instance="a", prefix="/c/x/"}', values: _x22 1x30}
      - {series: 'chorad_space_refused_writes_total{job="chorad", instance="new", prefix="/d/"}', values: _x22 1x30}
      - {series: 'up{job="chorad", instance="a"}', values: 1x50}
      - {series: 'up{job="chorad", instance="new"}', values: _x22 1x30}
    promql_expr_test:
      - expr: &ChoradSpaceLimit 'sum without (alertname, alertstate, severity) (ALERTS{alertname="ChoradSpaceLimit", alertstate="firing"})'
        eval_time: 0m
        exp_samples: []
      - {expr: *ChoradSpaceLimit, eval_time: 1m, exp_samples: [{labels: '{job="chorad", prefix="/a/"}', value: 1}]}
      - {expr: *ChoradSpaceLimit, eval_time: 6m, exp_samples: [{labels: '{job="chorad", prefix="/b/"}', value: 1}]}
      - {expr: *ChoradSpaceLimit, eval_time: 20m, exp_samples: []}
      - {expr: *ChoradSpaceLimit, eval_time: 23m, exp_samples: [{labels: '{job="chorad", prefix="/c/x/"}', value: 1}]}
      - {expr: *ChoradSpaceLimit, eval_time: 35m, exp_samples: []}
  # Every member reports the alarm, and the cluster has one alert.
  - name: ChoradAlarm
    interval: 1m
    input_series:
      - {series: 'chorad_alarm_active{job="chorad", instance="a", alarm="NOSPACE"}', values: 0 1 0}
      - {series: 'chorad_alarm_active{job="chorad", instance="b", alarm="NOSPACE"}', values: 0 1 0}
      - {series: 'chorad_alarm_active{job="chorad", instance="a", alarm="CORRUPT"}', values: 0 0 0}
    promql_expr_test:
      - expr: &ChoradAlarm 'sum without (alertname, alertstate, severity) (ALERTS{alertname="ChoradAlarm", alertstate="firing"})'
        eval_time: 0m
        exp_samples: []
      - {expr: *ChoradAlarm, eval_time: 1m, exp_samples: [{labels: '{job="chorad", alarm="NOSPACE"}', value: 1}]}
      - {expr: *ChoradAlarm, eval_time: 2m, exp_samples: []}
  - name: ChoradHashMismatch
    interval: 1m
    input_series:
      - {series: 'chorad_hash_mismatches_total{job="chorad", instance="a"}', values: 0x9 1x70}
    promql_expr_test:
      - expr: &ChoradHashMismatch 'sum without (alertname, alertstate, severity) (ALERTS{alertname="ChoradHashMismatch", alertstate="firing"})'
        eval_time: 9m
        exp_samples: []
      - {expr: *ChoradHashMismatch, eval_time: 11m, exp_samples: [{labels: '{job="chorad"}', value: 1}]}
      - {expr: *ChoradHashMismatch, eval_time: 75m, exp_samples: []}
  # A short repair does not fire; a long repair and a long rejoin do.
  - name: ChoradRepairInProgress
    interval: 1m
    input_series:
      - {series: 'chorad_store_repair_in_progress{job="chorad", instance="a"}', values: 1 1 0 1x9 0x19}
      - {series: 'chorad_rejoin_in_progress{job="chorad", instance="a"}', values: 0x19 1x9 0x2}
    promql_expr_test:
      - expr: &ChoradRepairInProgress 'sum without (alertname, alertstate, severity) (ALERTS{alertname="ChoradRepairInProgress", alertstate="firing"})'
        eval_time: 1m
        exp_samples: []
      - {expr: *ChoradRepairInProgress, eval_time: 9m, exp_samples: [{labels: '{job="chorad", instance="a"}', value: 1}]}
      - {expr: *ChoradRepairInProgress, eval_time: 15m, exp_samples: []}
      - {expr: *ChoradRepairInProgress, eval_time: 26m, exp_samples: [{labels: '{job="chorad", instance="a"}', value: 1}]}
      - {expr: *ChoradRepairInProgress, eval_time: 31m, exp_samples: []}
  # Damage in the WAL fires, because no repair follows it.
  - name: ChoradDiskDamage
    interval: 1m
    input_series:
      - {series: 'chorad_scrub_findings_total{job="chorad", instance="a", part="wal"}', values: 0 0 1}
      - {series: 'chorad_scrub_findings_total{job="chorad", instance="a", part="store"}', values: 0 1 1}
    promql_expr_test:
      - expr: &ChoradDiskDamage 'sum without (alertname, alertstate, severity) (ALERTS{alertname="ChoradDiskDamage", alertstate="firing"})'
        eval_time: 1m
        exp_samples: []
      - {expr: *ChoradDiskDamage, eval_time: 2m, exp_samples: [{labels: '{job="chorad", instance="a"}', value: 1}]}
  - name: ChoradScrubOverdue
    interval: 1m
    input_series:
      - {series: 'chorad_scrub_age_seconds{job="chorad", instance="a"}', values: 172200+60x29 0+60x5}
    promql_expr_test:
      - expr: &ChoradScrubOverdue 'sum without (alertname, alertstate, severity) (ALERTS{alertname="ChoradScrubOverdue", alertstate="firing"})'
        eval_time: 10m
        exp_samples: []
      - {expr: *ChoradScrubOverdue, eval_time: 25m, exp_samples: [{labels: '{job="chorad", instance="a"}', value: 1}]}
      - {expr: *ChoradScrubOverdue, eval_time: 31m, exp_samples: []}
  - name: ChoradPeerRefused
    interval: 1m
    input_series:
      - {series: 'chorad_peer_identity_conflicts_total{job="chorad", instance="a"}', values: 0x4 1x50}
      - {series: 'chorad_peer_refused_messages_total{job="chorad", instance="a", reason="commit"}', values: _x25 1x19 2x20}
    promql_expr_test:
      - expr: &ChoradPeerRefused 'sum without (alertname, alertstate, severity) (ALERTS{alertname="ChoradPeerRefused", alertstate="firing"})'
        eval_time: 4m
        exp_samples: []
      - {expr: *ChoradPeerRefused, eval_time: 6m, exp_samples: [{labels: '{job="chorad", instance="a"}', value: 1}]}
      - {expr: *ChoradPeerRefused, eval_time: 20m, exp_samples: []}
      - {expr: *ChoradPeerRefused, eval_time: 26m, exp_samples: [{labels: '{job="chorad", instance="a"}', value: 1}]}
      - {expr: *ChoradPeerRefused, eval_time: 40m, exp_samples: []}
      - {expr: *ChoradPeerRefused, eval_time: 47m, exp_samples: [{labels: '{job="chorad", instance="a"}', value: 1}]}
  - name: ChoradSeparateClusters
    interval: 1m
    input_series:
      - {series: 'chorad_separate_peers{job="chorad", instance="a"}', values: 0 0 2 2 0 0}
    promql_expr_test:
      - expr: &ChoradSeparateClusters 'sum without (alertname, alertstate, severity) (ALERTS{alertname="ChoradSeparateClusters", alertstate="firing"})'
        eval_time: 1m
        exp_samples: []
      - {expr: *ChoradSeparateClusters, eval_time: 3m, exp_samples: [{labels: '{job="chorad", instance="a"}', value: 1}]}
      - {expr: *ChoradSeparateClusters, eval_time: 5m, exp_samples: []}
  # An event before the first scrape fires once, although the counter never rises.
  - name: first sample
    interval: 1m
    input_series:
      - {series: 'chorad_peer_identity_conflicts_total{job="chorad", instance="a"}', values: _x5 1x70}
      - {series: 'chorad_hash_mismatches_total{job="chorad", instance="a"}', values: _x5 1x70}
      - {series: 'chorad_backup_gaps_total{job="chorad", instance="a"}', values: _x5 1x70}
      - {series: 'chorad_backup_conflicts_total{job="chorad", instance="a"}', values: _x5 1x70}
    promql_expr_test:
      - expr: &first 'count(ALERTS{alertname=~"Chorad(PeerRefused|HashMismatch|BackupGap|BackupConflict)", alertstate="firing"})'
        eval_time: 6m
        exp_samples: [{labels: '{}', value: 4}]
      - {expr: *first, eval_time: 70m, exp_samples: []}
  # A failed scrape does not make an old event new.
  - name: failed scrape
    interval: 1m
    input_series:
      - {series: 'chorad_peer_identity_conflicts_total{job="chorad", instance="a"}', values: 1x69 stale 1x70}
      - {series: 'chorad_peer_refused_messages_total{job="chorad", instance="a"}', values: 1x69 stale 1x70}
      - {series: 'chorad_hash_mismatches_total{job="chorad", instance="a"}', values: 1x69 stale 1x70}
      - {series: 'chorad_backup_gaps_total{job="chorad", instance="a"}', values: 1x69 stale 1x70}
      - {series: 'chorad_backup_conflicts_total{job="chorad", instance="a"}', values: 1x69 stale 1x70}
    promql_expr_test:
      - {expr: *first, eval_time: 80m, exp_samples: []}
      - {expr: *first, eval_time: 130m, exp_samples: []}
  - name: ChoradBackupLag
    interval: 1m
    input_series:
      - {series: 'chorad_backup_lag_seconds{job="chorad", instance="a"}', values: 4 50 110 2}
      - {series: 'chorad_backup_lag_seconds{job="chorad", instance="b"}', values: 0x3}
    promql_expr_test:
      - expr: &ChoradBackupLag 'sum without (alertname, alertstate, severity) (ALERTS{alertname="ChoradBackupLag", alertstate="firing"})'
        eval_time: 1m
        exp_samples: []
      - {expr: *ChoradBackupLag, eval_time: 2m, exp_samples: [{labels: '{job="chorad"}', value: 1}]}
      - {expr: *ChoradBackupLag, eval_time: 3m, exp_samples: []}
  - name: ChoradBackupNotOK
    interval: 1m
    input_series:
      - {series: 'chorad_backup_ok{job="chorad", instance="a"}', values: 1 0x35 1x5}
      - {series: 'chorad_backup_enabled{job="chorad", instance="a"}', values: 1x45}
      - {series: 'chorad_backup_ok{job="off", instance="b"}', values: 0x45}
      - {series: 'chorad_backup_enabled{job="off", instance="b"}', values: 0x45}
    promql_expr_test:
      - expr: &ChoradBackupNotOK 'sum without (alertname, alertstate, severity) (ALERTS{alertname="ChoradBackupNotOK", alertstate="firing"})'
        eval_time: 29m
        exp_samples: []
      - {expr: *ChoradBackupNotOK, eval_time: 33m, exp_samples: [{labels: '{job="chorad"}', value: 1}]}
      - {expr: *ChoradBackupNotOK, eval_time: 39m, exp_samples: []}
  - name: ChoradAuditLogGap
    interval: 1m
    input_series:
      - {series: 'chorad_audit_dropped_lines_total{job="chorad", instance="a", kind="puts"}', values: 0x29 7x30}
      - {series: 'chorad_audit_dropped_lines_total{job="chorad", instance="a", kind="deletes"}', values: 0x60}
      # This member loses a line before its first scrape.
      - {series: 'chorad_audit_dropped_lines_total{job="chorad", instance="b", kind="admin"}', values: 1x60}
    promql_expr_test:
      - expr: &ChoradAuditLogGap 'sum without (alertname, alertstate, severity) (ALERTS{alertname="ChoradAuditLogGap", alertstate="firing"})'
        eval_time: 2m
        exp_samples: [{labels: '{job="chorad", instance="b"}', value: 1}]
      - {expr: *ChoradAuditLogGap, eval_time: 29m, exp_samples: []}
      - {expr: *ChoradAuditLogGap, eval_time: 31m, exp_samples: [{labels: '{job="chorad", instance="a"}', value: 1}]}
      - {expr: *ChoradAuditLogGap, eval_time: 45m, exp_samples: []}
  - name: ChoradBackupGap
    interval: 1m
    input_series:
      - {series: 'chorad_backup_gaps_total{job="chorad", instance="a"}', values: 0x9 1x70}
    promql_expr_test:
      - expr: &ChoradBackupGap 'sum without (alertname, alertstate, severity) (ALERTS{alertname="ChoradBackupGap", alertstate="firing"})'
        eval_time: 9m
        exp_samples: []
      - {expr: *ChoradBackupGap, eval_time: 11m, exp_samples: [{labels: '{job="chorad"}', value: 1}]}
      - {expr: *ChoradBackupGap, eval_time: 75m, exp_samples: []}
  - name: ChoradBackupConflict
    interval: 1m
    input_series:
      - {series: 'chorad_backup_conflicts_total{job="chorad", instance="a"}', values: 0x9 1x70}
    promql_expr_test:
      - expr: &ChoradBackupConflict 'sum without (alertname, alertstate, severity) (ALERTS{alertname="ChoradBackupConflict", alertstate="firing"})'
        eval_time: 9m
        exp_samples: []
      - {expr: *ChoradBackupConflict, eval_time: 11m, exp_samples: [{labels: '{job="chorad"}', value: 1}]}
      - {expr: *ChoradBackupConflict, eval_time: 75m, exp_samples: []}

# Cases for `promtool test rules`: each alert stays quiet, fires and clears. They query ALERTS,
# so that they do not repeat the text of the annotations.
rule_files: [../../../../packaging/prometheus/alerts.yml]
evaluation_interval: 1h
tests:
  # A repair fires for a day.
  - name: ChoradDiskDamage
    interval: 1h
    input_series:
      - {series: 'chorad_store_last_repair_timestamp_seconds{job="chorad", instance="a"}', values: 0 0 7000x30}
    promql_expr_test:
      - expr: &ChoradDiskDamage 'sum without (alertname, alertstate, severity) (ALERTS{alertname="ChoradDiskDamage", alertstate="firing"})'
        eval_time: 1h
        exp_samples: []
      - {expr: *ChoradDiskDamage, eval_time: 2h, exp_samples: [{labels: '{job="chorad", instance="a"}', value: 1}]}
      - {expr: *ChoradDiskDamage, eval_time: 26h, exp_samples: []}
  # A cluster without backups does not fire.
  - name: ChoradBackupNotVerified
    interval: 1h
    input_series:
      - {series: 'chorad_backup_enabled{job="chorad", instance="a"}', values: 1x220}
      - {series: 'chorad_backup_last_verification_timestamp_seconds{job="chorad", instance="a"}', values: 0x205 741000x14}
      - {series: 'chorad_backup_enabled{job="other", instance="a"}', values: 0x220}
      - {series: 'chorad_backup_last_verification_timestamp_seconds{job="other", instance="a"}', values: 0x220}
    promql_expr_test:
      - expr: &ChoradBackupNotVerified 'sum without (alertname, alertstate, severity) (ALERTS{alertname="ChoradBackupNotVerified", alertstate="firing"})'
        eval_time: 7d
        exp_samples: []
      - {expr: *ChoradBackupNotVerified, eval_time: 8d2h, exp_samples: [{labels: '{job="chorad"}', value: 1}]}
      - {expr: *ChoradBackupNotVerified, eval_time: 8d20h, exp_samples: []}

# Run with `promtool test rules`. One of three masters goes away, the store fills up, a backup fails, and the copies of volumes are stale or differ.
rule_files: [alerts.yaml]
tests:
  - interval: 1m
    input_series:
      - {series: 'xebec_raft_rebuilding{job="a", instance="m1"}', values: 0+0x20}
      - {series: 'xebec_raft_rebuilding{job="a", instance="m2"}', values: 0+0x20}
      - {series: 'xebec_raft_rebuilding{job="a", instance="m3"}', values: 0+0x9 stale}
      - {series: 'xebec_raft_voters{job="a", instance="m1"}', values: 3x20}
      - {series: 'xebec_store_object_bytes{job="a", instance="m1"}', values: 0+5x20}
      - {series: 'xebec_store_limit_bytes{job="a", instance="m1"}', values: 100x20}
      - {series: 'xebec_backup_problems{job="a", instance="m1"}', values: 0x9 1x10}
      - {series: 'xebec_volume_copy_synced_ratio{job="a", namespace="b", persistentvolumeclaim="c", node="n1"}', values: 1x9 0x10}
      - {series: 'xebec_volume_differing_bytes{job="a", namespace="b", persistentvolumeclaim="d"}', values: 0x9 4096x10}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 9m, exp_samples: []}
      - expr: count by (alertname, alertstate) (ALERTS)
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="XebecMasterMissing", alertstate="firing"}', value: 1}
          - {labels: '{alertname="XebecStoreFull", alertstate="firing"}', value: 1}
          - {labels: '{alertname="XebecStoreNearlyFull", alertstate="pending"}', value: 1}
          - {labels: '{alertname="XebecBackupFails", alertstate="pending"}', value: 1}
          - {labels: '{alertname="XebecVolumeCopiesDiffer", alertstate="firing"}', value: 1}
          - {labels: '{alertname="XebecVolumeCopyStale", alertstate="pending"}', value: 1}

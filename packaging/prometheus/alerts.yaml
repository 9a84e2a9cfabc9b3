# Prometheus alert rules for the masters of one Xebec cluster. See docs/operate/metrics.md.
groups:
  - name: xebec
    rules:
      - alert: XebecNoLeader
        expr: xebec_raft_has_leader == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Master {{ $labels.instance }} knows no leader, and serves no writes. Run `xctl why cluster`."
      - alert: XebecMasterMissing
        expr: count by (job) (xebec_raft_rebuilding == 0) < max by (job) (xebec_raft_voters)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A master is down, or has no vote while it rebuilds. Run `xctl cluster status`."
      - alert: XebecMastersDiffer
        expr: xebec_raft_differing_voters > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Master {{ $labels.instance }} has other objects than another one. Start all masters, so that a majority decides."
      - alert: XebecFrequentLeaderChanges
        expr: increase(xebec_raft_leader_changes_total[15m]) > 4
        labels: {severity: warning}
        annotations:
          summary: "The leader keeps changing. Check the network between the masters, and their load."
      - alert: XebecMasterLags
        expr: xebec_raft_lag_entries > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Master {{ $labels.instance }} is far behind the others. Check its disk and its network."
      - alert: XebecSlowDisk
        expr: rate(xebec_log_sync_seconds_total[5m]) / rate(xebec_log_syncs_total[5m]) > 0.1 or xebec_log_running_write_seconds > 5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of master {{ $labels.instance }} takes long for each write."
      - alert: XebecStoreNearlyFull
        expr: xebec_store_object_bytes > 0.8 * xebec_store_limit_bytes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The cluster will soon refuse new objects. Delete some, free up disk space, or raise cluster.store_quota."
      - alert: XebecStoreFull
        expr: xebec_store_object_bytes >= xebec_store_limit_bytes
        labels: {severity: critical}
        annotations:
          summary: "The cluster refuses new objects. `xctl why cluster` names the largest kinds and namespaces."
      - alert: XebecDiskNearlyFull
        expr: xebec_store_free_bytes < 3 * xebec_store_object_bytes + 256 * 1024 * 1024
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of master {{ $labels.instance }} is nearly full."
      - alert: XebecNoRecentBackup
        expr: time() - max by (job) (xebec_backup_last_timestamp_seconds) > 2 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Nobody has taken a backup for two days."
      - alert: XebecBackupFails
        expr: max by (job) (xebec_backup_problems) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "A scheduled backup has failed or is overdue. `xctl backups status` says which, and why."
      - alert: XebecVolumeCopyStale
        expr: min by (job, namespace, persistentvolumeclaim) (xebec_volume_copy_synced_ratio) < 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The replicated claim {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} lacks a current copy. `xctl why` says why."
      - alert: XebecVolumeCopiesDiffer
        expr: max by (job, namespace, persistentvolumeclaim) (xebec_volume_differing_bytes) > 0
        labels: {severity: warning}
        annotations:
          summary: "The copies of the replicated claim {{ $labels.namespace }}/{{ $labels.persistentvolumeclaim }} differ. `xctl why` says what to do."
      - alert: XebecCAExpires
        expr: min by (job) (xebec_certificate_expiration_timestamp_seconds{certificate=~"ca|server-ca"}) - time() < 90 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The cluster's CA expires within 90 days. Run `xebec rotate-keys`."
      - alert: XebecCertificateExpires
        # The certificates of the ports last a week, and a master renews them every day.
        expr: >-
          xebec_certificate_expiration_timestamp_seconds{certificate=~".+-port"} - time() < 4 * 86400
          or xebec_certificate_expiration_timestamp_seconds{certificate="admin-kubeconfig"} - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The certificate {{ $labels.certificate }} of master {{ $labels.instance }} was not renewed, and expires soon. See its log."

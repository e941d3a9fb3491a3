# Every control plane exports all databases, so the rules aggregate over instances.
groups:
  - name: belay-control-plane
    rules:
      - alert: BelayScrapeFailing
        expr: up{job=~"belay.*"} == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: Job {{ $labels.job }} cannot scrape {{ $labels.instance }}
          description: Check the control plane, its store and the token. Other alerts cannot fire without metrics.
      - alert: BelayReconcilesFailing
        expr: rate(belay_engine_pass_failures_total[5m]) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Reconciles keep failing on {{ $labels.instance }}
          description: Read the control plane's log.
      - alert: BelayHostDown
        expr: max by (host) (belay_host_up) == 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The agent of {{ $labels.host }} is disconnected
          description: Check the host and the agent's log.
      - alert: BelayHostCertificateExpiring
        expr: max by (host) (belay_host_certificate_expiry_timestamp_seconds) - time() < 7 * 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: The agent certificate of {{ $labels.host }} expires within 7 days
          description: Check the agent's log and the expiry of the control-plane CA.
  - name: belay-databases
    rules:
      - alert: BelayDatabaseNotWritable
        expr: max by (namespace, database) (belay_database_writable) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Database {{ $labels.namespace }}/{{ $labels.database }} has no known primary or router
          description: Run belay describe mongodb {{ $labels.database }} -n {{ $labels.namespace }}
      - alert: BelayDatabaseNotReady
        expr: |
          max by (namespace, database) (belay_database_ready) == 0
          unless on (namespace, database) belay_database_info{phase="Suspended"}
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: Database {{ $labels.namespace }}/{{ $labels.database }} is not ready
          description: Run belay describe mongodb {{ $labels.database }} -n {{ $labels.namespace }}
      - alert: BelayDatabaseBlocked
        expr: max by (namespace, database) (belay_database_blocked) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Reconciliation of {{ $labels.namespace }}/{{ $labels.database }} is blocked
          description: Run belay describe mongodb {{ $labels.database }} -n {{ $labels.namespace }}
      - alert: BelayMemberDown
        expr: |
          max by (namespace, database, member) (belay_member_up) == 0
          unless on (namespace, database, member) belay_member_maintenance
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: Member {{ $labels.namespace }}/{{ $labels.member }} is down, or its agent is disconnected
          description: Run belay describe mongodb {{ $labels.database }} -n {{ $labels.namespace }}
      - alert: BelayMemberUnhealthy
        expr: |
          max by (namespace, database, member) (belay_member_healthy) == 0
          and on (namespace, database, member) belay_member_up == 1
          unless on (namespace, database, member) belay_member_maintenance
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: Member {{ $labels.namespace }}/{{ $labels.member }} responds but is unhealthy
          description: Run belay logs {{ $labels.database }} {{ $labels.member }} -n {{ $labels.namespace }}
      - alert: BelayReplicationLag
        expr: max by (namespace, database, member) (belay_member_replication_lag_seconds) > 60
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Member {{ $labels.namespace }}/{{ $labels.member }} lags by {{ $value | humanizeDuration }}
          description: Run belay logs {{ $labels.database }} {{ $labels.member }} -n {{ $labels.namespace }}
      - alert: BelayOplogWindowShort
        expr: |
          max by (namespace, database, member) (belay_member_oplog_window_seconds) < 6 * 3600
          and on (namespace, database, member) belay_member_oplog_used_ratio > 0.8
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The oplog of {{ $labels.namespace }}/{{ $labels.member }} covers only {{ $value | humanizeDuration }}
          description: Increase the oplog size. A member that is down for longer needs an initial sync.
      - alert: BelayDiskSpaceLow
        expr: max by (namespace, database, member) (belay_member_disk_free_bytes / belay_member_disk_size_bytes) < 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The disk of {{ $labels.namespace }}/{{ $labels.member }} has {{ $value | humanizePercentage }} free
          description: Expand the disk or move the member.
      - alert: BelayDiskAlmostFull
        expr: max by (namespace, database, member) (belay_member_disk_free_bytes / belay_member_disk_size_bytes) < 0.03
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The disk of {{ $labels.namespace }}/{{ $labels.member }} has {{ $value | humanizePercentage }} free
          description: Free some space now. mongod exits when the disk is full.
      - alert: BelayCertificateExpiring
        expr: max by (namespace, database) (belay_database_certificate_expiry_timestamp_seconds) - time() < 14 * 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: A certificate of {{ $labels.namespace }}/{{ $labels.database }} expires within 14 days
          description: Run belay describe mongodb {{ $labels.database }} -n {{ $labels.namespace }}
  - name: belay-backups
    rules:
      - alert: BelayBackupNotReady
        expr: |
          max by (namespace, database) (belay_backup_ready) == 0
          unless on (namespace, database) belay_database_info{phase="Suspended"}
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: Backups of {{ $labels.namespace }}/{{ $labels.database }} are not working
          description: Run belay describe mongodb {{ $labels.database }} -n {{ $labels.namespace }}
      - alert: BelayBackupTooOld
        expr: |
          time() - max by (namespace, database) (belay_backup_last_success_timestamp_seconds) > 26 * 3600
          unless on (namespace, database) belay_database_info{phase="Suspended"}
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: Database {{ $labels.namespace }}/{{ $labels.database }} has no backup from the last 26 hours
          description: Run belay describe mongodb {{ $labels.database }} -n {{ $labels.namespace }}
      - alert: BelayPitrBehind
        expr: |
          time() - max by (namespace, database) (belay_backup_restorable_until_timestamp_seconds) > 3600
          unless on (namespace, database) belay_database_info{phase="Suspended"}
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: The saved oplog of {{ $labels.namespace }}/{{ $labels.database }} is over an hour behind
          description: Run belay describe mongodb {{ $labels.database }} -n {{ $labels.namespace }}
      - alert: BelayArchiveBehind
        expr: max by (namespace, database) (belay_archive_behind) == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: The oplog archive of {{ $labels.namespace }}/{{ $labels.database }} does not follow the writes
          description: Run belay describe mongodb {{ $labels.database }} -n {{ $labels.namespace }}
      - alert: BelayArchiveOplogRunningOut
        expr: max by (namespace, database) (belay_archive_oplog_running_out) == 1
        labels: { severity: critical }
        annotations:
          summary: The oplog of {{ $labels.namespace }}/{{ $labels.database }} will soon overwrite entries that are not archived
          description: Run belay describe mongodb {{ $labels.database }} -n {{ $labels.namespace }}
      - alert: BelayRestorableRangeEnded
        expr: |
          max by (namespace, database) (belay_archive_last_gap_timestamp_seconds)
          > min by (namespace, database) (min_over_time(belay_archive_last_gap_timestamp_seconds[1h]))
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: The recovery window of {{ $labels.namespace }}/{{ $labels.database }} has a new gap
          description: Run belay describe mongodb {{ $labels.database }} -n {{ $labels.namespace }}
      - alert: BelayClockSkew
        expr: max by (namespace, database) (belay_oplog_clock_skew) == 1
        labels: { severity: warning }
        annotations:
          summary: A wrong clock keeps recent times of {{ $labels.namespace }}/{{ $labels.database }} from being restored
          description: Run belay describe mongodb {{ $labels.database }} -n {{ $labels.namespace }}
      - alert: BelayDrillFailed
        expr: max by (namespace, database) (belay_drill_failed) == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The last restore drill of {{ $labels.namespace }}/{{ $labels.database }} failed
          description: Run belay describe mongodb {{ $labels.database }} -n {{ $labels.namespace }}

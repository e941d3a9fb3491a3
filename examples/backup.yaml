# A server with nightly backups, point-in-time recovery and a weekly restore drill.
# With several hosts, use S3 or a directory that all of them mount.
apiVersion: belay.dev/v1
kind: BackupStorage
metadata:
  name: local
spec:
  type: Filesystem
  path: /var/tmp/belay-backups
---
apiVersion: belay.dev/v1
kind: MongoDB
metadata:
  name: shop
spec:
  type: Standalone
  version: "8.0"
  resources:
    memory: 2Gi
  maintenance:
    interruption: Allowed
  backup:
    storage: local
    schedules:
      - name: nightly
        cron: "0 2 * * *"
        keep: 7
    pitr:
      enabled: true
    drill:
      cron: "0 4 * * sun"

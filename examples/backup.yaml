# A server with nightly snapshots, point-in-time recovery and a weekly restore drill.
# With several hosts, use S3 or a directory that all of them mount.
apiVersion: v1
kind: Secret
metadata:
  name: snapshot-password
stringData:
  # Choose your own, and keep a copy: no snapshot can be restored without it.
  password: replace-this-password
---
apiVersion: belay.dev/v1
kind: BackupStorage
metadata:
  name: local
spec:
  type: Filesystem
  path: /var/tmp/belay-backups
  encryption:
    passwordSecretKeyRef:
      name: snapshot-password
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
        type: snapshot
        keep: 7
    pitr:
      enabled: true
    drill:
      cron: "0 4 * * sun"
      timeLimit: auto

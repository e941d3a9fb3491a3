# yaml-language-server: $schema=../docs/reference/belay.schema.json
# A server that can be restored to any moment of the last 14 days, with a weekly restore drill.
# With several hosts, use S3 or a directory that all of them mount.
apiVersion: v1
kind: Secret
metadata:
  name: snapshot-password
stringData:
  # Belay refuses this password. Choose your own, and keep a copy: nothing can be restored without it.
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
    recoveryWindow: 14d
    drill:
      cron: "0 4 * * sun"
      timeLimit: auto

# A replica set with one member on each node. It needs three nodes.
apiVersion: mongodb.com/v1
kind: MongoDB
metadata:
  name: ledger
spec:
  type: ReplicaSet
  members: 3
  version: "8.0"
  opsManager:
    configMapRef:
      name: belay-project
  credentials: belay-credentials
  security:
    authentication:
      enabled: true
      modes: [SCRAM]
  backup:
    # Backups begin once this BackupStorage exists. It needs a password; see docs/tasks/backups.md.
    storage: main
    recoveryWindow: 14d
  podSpec:
    memory: 2Gi
    persistence:
      single:
        storage: 10Gi
    podTemplate:
      spec:
        affinity:
          podAntiAffinity:
            requiredDuringSchedulingIgnoredDuringExecution:
              - topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    belay.dev/statefulset: ledger

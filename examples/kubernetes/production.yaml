# A replica set with one member on each node. It needs three nodes.
apiVersion: mongodb.com/v1
kind: MongoDB
metadata:
  name: ledger
spec:
  type: ReplicaSet
  members: 3
  version: 8.0.23
  opsManager:
    configMapRef:
      name: belay-project
  credentials: belay-credentials
  security:
    authentication:
      enabled: true
      modes: [SCRAM]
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

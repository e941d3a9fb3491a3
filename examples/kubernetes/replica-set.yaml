# A replica set for a Helm release named belay. Its members may share a node; see production.yaml.
apiVersion: mongodb.com/v1
kind: MongoDB
metadata:
  name: orders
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

# A sharded cluster of 11 pods for a Helm release named belay.
apiVersion: mongodb.com/v1
kind: MongoDB
metadata:
  name: events
spec:
  type: ShardedCluster
  shardCount: 2
  mongodsPerShardCount: 3
  configServerCount: 3
  mongosCount: 2
  version: 8.0.23
  opsManager:
    configMapRef:
      name: belay-project
  credentials: belay-credentials
  security:
    authentication:
      enabled: true
      modes: [SCRAM]
  shardPodSpec:
    memory: 1Gi
    persistence:
      single:
        storage: 10Gi

# A sharded cluster for the MongoDB Kubernetes operator. Belay converts it on apply.
apiVersion: mongodb.com/v1
kind: MongoDB
metadata:
  name: my-sharded-cluster
spec:
  type: ShardedCluster
  version: 8.0.23
  shardCount: 2
  mongodsPerShardCount: 3
  mongosCount: 2
  configServerCount: 3
  opsManager:
    configMapRef:
      name: my-project
  credentials: my-credentials
  persistent: true
  shardPodSpec:
    memory: 1Gi
  configSrvPodSpec:
    memory: 1Gi

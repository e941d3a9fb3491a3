# A sharded cluster of 11 pods for a Helm release named belay. It needs three nodes, and puts one member of each replica set on each.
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
  shardSpecificPodSpec:
    - podTemplate:
        spec:
          affinity:
            podAntiAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
                - topologyKey: kubernetes.io/hostname
                  labelSelector:
                    matchLabels:
                      belay.dev/statefulset: events-0
    - podTemplate:
        spec:
          affinity:
            podAntiAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
                - topologyKey: kubernetes.io/hostname
                  labelSelector:
                    matchLabels:
                      belay.dev/statefulset: events-1
  configSrvPodSpec:
    podTemplate:
      spec:
        affinity:
          podAntiAffinity:
            requiredDuringSchedulingIgnoredDuringExecution:
              - topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    belay.dev/statefulset: events-config

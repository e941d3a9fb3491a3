# A replica set for the MongoDB Kubernetes operator. Belay converts it and warns about fields that have no effect.
#   belay convert -f examples/mongodb-com-replica-set.yaml
apiVersion: mongodb.com/v1
kind: MongoDB
metadata:
  name: my-replica-set
spec:
  type: ReplicaSet
  version: 8.0.23-ent
  members: 3
  opsManager:
    configMapRef:
      name: my-project
  credentials: my-credentials
  persistent: true
  security:
    certsSecretPrefix: my
    tls:
      ca: my-ca
    authentication:
      enabled: true
      modes: ["SCRAM"]
  podSpec:
    persistence:
      single:
        storage: 12Gi
        storageClass: standard
    podTemplate:
      spec:
        containers:
          - name: mongodb-enterprise-database
            resources:
              limits:
                cpu: "2"
                memory: 1536Mi
              requests:
                cpu: "1"
                memory: 1Gi
  additionalMongodConfig:
    operationProfiling:
      mode: slowOp

# A standalone for the MongoDB Kubernetes operator. Belay runs it as a one-member replica set.
apiVersion: mongodb.com/v1
kind: MongoDB
metadata:
  name: my-standalone
spec:
  version: 8.0.23
  type: Standalone
  opsManager:
    configMapRef:
      name: my-project
  credentials: my-credentials
  persistent: true
  podSpec:
    memory: 2Gi

# A replica set with TLS, and its user. They need the secrets tls-payments-cert and payments-app-password.
apiVersion: mongodb.com/v1
kind: MongoDB
metadata:
  name: payments
spec:
  type: ReplicaSet
  members: 3
  version: 8.0.23
  opsManager:
    configMapRef:
      name: belay-project
  credentials: belay-credentials
  security:
    certsSecretPrefix: tls
    authentication:
      enabled: true
      modes: [SCRAM]
---
apiVersion: mongodb.com/v1
kind: MongoDBUser
metadata:
  name: payments-app
spec:
  mongodbResourceRef:
    name: payments
  username: app
  db: admin
  passwordSecretKeyRef:
    name: payments-app-password
    key: password
  roles:
    - name: readWriteAnyDatabase
      db: admin
  connectionStringSecretName: payments-connection

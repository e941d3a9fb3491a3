# A resource of the MongoDB Community operator. It becomes a MongoDB and a MongoDBUser.
apiVersion: v1
kind: Secret
metadata:
  name: catalog-password
stringData:
  password: replace-this-password
---
apiVersion: mongodbcommunity.mongodb.com/v1
kind: MongoDBCommunity
metadata:
  name: catalog
spec:
  type: ReplicaSet
  members: 1
  version: "8.0.4"
  additionalMongodConfig:
    operationProfiling.slowOpThresholdMs: 250
  security:
    tls:
      enabled: true
      certificateKeySecretRef: {name: catalog-tls}
    authentication:
      modes: [SCRAM]
    roles:
      - role: editor
        db: admin
        privileges:
          - resource: {db: shop, collection: items}
            actions: [insert]
        roles:
          - {name: read, db: shop}
  users:
    - name: app
      db: admin
      passwordSecretRef: {name: catalog-password}
      scramCredentialsSecretName: catalog-app
      roles:
        - {name: editor, db: admin}

# A user of replica-set.yaml. Create the Secret orders-app-password first.
apiVersion: mongodb.com/v1
kind: MongoDBUser
metadata:
  name: orders-app
spec:
  mongodbResourceRef:
    name: orders
  username: app
  db: admin
  passwordSecretKeyRef:
    name: orders-app-password
    key: password
  roles:
    - name: readWrite
      db: orders
  connectionStringSecretName: orders-connection

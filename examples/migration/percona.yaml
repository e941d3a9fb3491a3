# A resource of the Percona operator. It becomes a BackupStorage, a MongoDB and a MongoDBUser.
apiVersion: v1
kind: Secret
metadata:
  name: ledger-password
stringData:
  password: replace-this-password
---
apiVersion: psmdb.percona.com/v1
kind: PerconaServerMongoDB
metadata:
  name: ledger
spec:
  image: percona/percona-server-mongodb:8.0.12-4
  unsafeFlags: {replsetSize: true}
  replsets:
    - name: rs0
      size: 1
      configuration: |
        security:
          enableEncryption: false  # Belay manages no keys; encrypt the hosts' volumes instead
        operationProfiling:
          slowOpThresholdMs: 250
      volumeSpec:
        persistentVolumeClaim:
          resources:
            requests: {storage: 2Gi}
  roles:
    - role: editor
      db: admin
      privileges:
        - resource: {db: shop, collection: items}
          actions: [insert]
      roles:
        - {role: read, db: shop}
  users:
    - name: app
      db: admin
      passwordSecretRef: {name: ledger-password}
      roles:
        - {name: editor, db: admin}
  backup:
    enabled: true
    storages:
      nfs:
        type: filesystem
        filesystem: {path: /mnt/backups}
    tasks:
      - name: nightly
        enabled: true
        schedule: "0 2 * * *"
        storageName: nfs
        retention: {type: count, count: 5}
    pitr:
      enabled: true
      oplogSpanMin: 5

# A single server, run as a set of one member, to which nothing can be added later;
# a ReplicaSet with members: 1 can grow. Allowed lets it be restarted at all.
apiVersion: belay.dev/v1
kind: MongoDB
metadata:
  name: scratch
spec:
  type: Standalone
  version: "8.0"
  maintenance:
    interruption: Allowed

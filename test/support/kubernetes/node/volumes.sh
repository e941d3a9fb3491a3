#!/bin/bash
# The default storage class: creates, grows and deletes a local volume for each claim.
# Kubernetes' own host-path provisioner ignores fsGroup, so non-root pods cannot write to its volumes.
kubectl apply -f - <<EOF
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: standard, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: belay.dev/test
allowVolumeExpansion: true
EOF

fields='{.type} {.object.spec.storageClassName} {.object.metadata.namespace} {.object.metadata.name} {.object.metadata.uid}'
fields+=' {.object.spec.resources.requests.storage} {.object.status.capacity.storage}{"\n"}'
kubectl get pvc --all-namespaces --watch --output-watch-events -o jsonpath="$fields" |
  while read -r event class namespace name uid size capacity; do
    [ "$class" = standard ] || continue
    folder=/run/cluster/volumes/pvc-$uid
    if [ "$event" = DELETED ]; then
      kubectl delete pv "pvc-$uid" --wait=false
      rm -rf "$folder"
    elif [ "$event" = ADDED ] && [ -z "$capacity" ]; then
      mkdir -p "$folder"
      kubectl create --validate=false -f - <<EOF
apiVersion: v1
kind: PersistentVolume
metadata: {name: pvc-$uid}
spec:
  storageClassName: standard
  capacity: {storage: "$size"}
  accessModes: [ReadWriteOnce, ReadWriteMany]
  claimRef: {namespace: "$namespace", name: "$name", uid: "$uid"}
  local: {path: $folder}
  nodeAffinity:
    required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}
EOF
    elif [ -n "$capacity" ] && [ "$capacity" != "$size" ]; then
      kubectl -n "$namespace" patch pvc "$name" --subresource status -p "status: {capacity: {storage: '$size'}}"
    fi
  done

#!/bin/bash
# Creates, grows and deletes a volume for each claim. Every node can mount a volume of the default class, `standard`.
# A volume of the class `local` belongs to the node of its first pod.
# Kubernetes' own host-path provisioner ignores fsGroup, so non-root pods cannot write to its volumes.
kubectl apply -f - <<EOF
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: standard, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: belay.dev/test
allowVolumeExpansion: true
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local}
provisioner: belay.dev/test
volumeBindingMode: WaitForFirstConsumer
EOF

fields='{.type} {.object.spec.storageClassName} {.object.metadata.namespace} {.object.metadata.name} {.object.metadata.uid}'
fields+=' {.object.spec.resources.requests.storage} @{.object.metadata.annotations.volume\.kubernetes\.io/selected-node}'
fields+=' {.object.status.capacity.storage}{"\n"}'
kubectl get pvc --all-namespaces --watch --output-watch-events -o jsonpath="$fields" |
  while read -r event class namespace name uid size node capacity; do
    case $class in
      standard) creation=ADDED nodes='operator: Exists' ;;
      local) creation=$event nodes="operator: In, values: [${node#@}]" ;;
      *) continue ;;
    esac
    folder=/run/cluster/volumes/pvc-$uid
    if [ "$event" = DELETED ]; then
      kubectl delete pv "pvc-$uid" --wait=false
      rm -rf "$folder"
    elif [ "$event" = "$creation" ] && [ -z "$capacity" ] && [ "$class$node" != local@ ]; then
      mkdir -p "$folder"
      kubectl create --validate=false -f - <<EOF
apiVersion: v1
kind: PersistentVolume
metadata: {name: pvc-$uid}
spec:
  storageClassName: $class
  capacity: {storage: "$size"}
  accessModes: [ReadWriteOnce, ReadWriteMany]
  claimRef: {namespace: "$namespace", name: "$name", uid: "$uid"}
  local: {path: $folder}
  nodeAffinity:
    required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, $nodes}]}]}
EOF
    elif [ -n "$capacity" ] && [ "$capacity" != "$size" ]; then
      kubectl -n "$namespace" patch pvc "$name" --subresource status -p "status: {capacity: {storage: '$size'}}"
    fi
  done

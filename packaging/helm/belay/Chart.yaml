apiVersion: v2
name: belay
description: The Belay control plane and its Kubernetes operator for MongoDB
version: 0.9.0
kubeVersion: ">=1.30.0-0"

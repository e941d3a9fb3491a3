#!/bin/bash
# Process 1 of a node: creates credentials, starts the daemons and reaps orphans. n1 also runs the Kubernetes control plane.
set -euo pipefail
if [ $$ != 1 ] || [ ! -e /run/isolated ]; then
  echo 'daemons.sh must be started by isolate.sh' >&2
  exit 1
fi
source ./node.env
export HOME=/tmp KUBECONFIG=/run/cluster/admin.conf
export PATH=/run/tools/debian/usr/bin:/run/tools/debian/usr/sbin:$PATH:/run/tools/conda/bin

certificate() {
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30 \
    -keyout "$1.key" -out "$1.crt" -subj "$2" "${@:3}"
}
signed=(-CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE)

client() {
  certificate "$1" "$2" "${signed[@]}"
  cat >"$1.conf" <<EOF
apiVersion: v1
kind: Config
current-context: test
clusters: [{name: test, cluster: {server: "https://10.244.0.1:6443", certificate-authority: ca.crt}}]
users: [{name: test, user: {client-certificate: $1.crt, client-key: $1.key}}]
contexts: [{name: test, context: {cluster: test, user: test}}]
EOF
}

# Restarts the command whenever it ends.
daemon() {
  while :; do
    "$@" &
    echo $! >"$1.pid"
    wait $! || true
    sleep 1
  done >>"logs/$1.log" 2>&1 &
}

start_control_plane() {
  certificate ca /CN=kubernetes
  certificate api /CN=kube-apiserver "${signed[@]}" \
    -addext subjectAltName=IP:10.244.0.1,IP:10.96.0.1,DNS:kubernetes.default.svc
  openssl genrsa -out sa.key 2048
  client admin /O=system:masters/CN=admin
  for user in kube-controller-manager kube-scheduler; do client $user /CN=system:$user; done

  daemon etcd --data-dir /var/lib/etcd \
    --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379
  daemon kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address 10.244.0.1 --advertise-address 10.244.0.1 \
    --tls-cert-file api.crt --tls-private-key-file api.key --client-ca-file ca.crt --authorization-mode Node,RBAC \
    --service-account-issuer https://kubernetes.default.svc --service-account-key-file sa.key \
    --service-account-signing-key-file sa.key --service-cluster-ip-range 10.96.0.0/24 \
    --audit-policy-file audit.yaml --audit-log-path logs/audit.log \
    --kubelet-client-certificate admin.crt --kubelet-client-key admin.key --kubelet-preferred-address-types InternalIP
  until kubectl get --raw /readyz >/dev/null 2>&1; do sleep 1; done

  daemon kube-controller-manager --kubeconfig kube-controller-manager.conf --use-service-account-credentials \
    --service-account-private-key-file sa.key --root-ca-file ca.crt --leader-elect=false --secure-port 0 \
    --flex-volume-plugin-dir /var/lib/volume-plugins
  daemon kube-scheduler --kubeconfig kube-scheduler.conf --leader-elect=false --secure-port 0
  daemon coredns -conf Corefile
  daemon ./volumes.sh
}

daemon containerd --config containerd.toml
if [ "$name" = n1 ]; then start_control_plane; else client admin /O=system:masters/CN=admin; fi
client kubelet "/O=system:nodes/CN=system:node:$name"
client kube-proxy /CN=system:kube-proxy
daemon kubelet --kubeconfig kubelet.conf --node-ip "$subnet.1" --config kubelet.yaml
daemon kube-proxy --kubeconfig kube-proxy.conf --proxy-mode nftables --cluster-cidr 10.244.0.0/16 --oom-score-adj 0 \
  --conntrack-max-per-core 0 --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0
until kubectl get serviceaccount default && kubectl wait --for condition=Ready "node/$name"; do sleep 1; done
touch ready
wait

apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
address: NODE_SUBNET.1
authentication: { x509: { clientCAFile: /run/cluster/ca.crt } }
containerRuntimeEndpoint: unix:///run/cluster/containerd.sock
cgroupDriver: cgroupfs
protectKernelDefaults: true
oomScoreAdj: 0
maxOpenFiles: 20000
makeIPTablesUtilChains: false
volumePluginDir: /var/lib/volume-plugins
clusterDNS: [10.244.0.1]
clusterDomain: cluster.local
resolvConf: ""
imageGCHighThresholdPercent: 100 # no image can be pulled again
evictionHard: { memory.available: 100Mi }
syncFrequency: 5s # how soon a changed Secret reaches a pod

apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
# With this gate, the kubelet tolerates limits that it cannot raise.
featureGates: { KubeletInUserNamespace: true }
cgroupsPerQOS: false
enforceNodeAllocatable: []
failSwapOn: false
localStorageCapacityIsolation: false
evictionHard: { memory.available: 1Mi }
imageGCHighThresholdPercent: 100
makeIPTablesUtilChains: false
volumePluginDir: /var/lib/kubelet/volume-plugins
authentication: { anonymous: { enabled: true }, webhook: { enabled: false } }
authorization: { mode: AlwaysAllow }
clusterDNS: [10.88.0.1]
clusterDomain: cluster.local
resolvConf: ""
# A changed Secret reaches the pods within this time.
syncFrequency: 10s

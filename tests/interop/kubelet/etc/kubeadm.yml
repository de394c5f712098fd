# The test appends the manual's settings to the last document.
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: 192.0.2.1}
nodeRegistration:
  imagePullPolicy: Never
  taints: []
  ignorePreflightErrors: [SystemVerification] # it needs the files of the kernel's package
skipPhases: [addon] # machine.sh runs CoreDNS and kube-proxy
---
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupDriver: cgroupfs
protectKernelDefaults: true
oomScoreAdj: 0
failSwapOn: false
clusterDNS: [192.0.2.1]
evictionHard: {memory.available: "0%"}
imageGCHighThresholdPercent: 100
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
networking: {serviceSubnet: 203.0.113.0/25}

# shellcheck shell=bash
debian iptables conntrack
conda kubernetes-node=1.34.3
rm "$image"/opt/conda/bin/{kubeadm,kubelet}
image kube-proxy:v1.34.3

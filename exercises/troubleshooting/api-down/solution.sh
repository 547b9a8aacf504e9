: "${EXERCISE:?run this with exercises/run solution --apply}"

# The log names a file that does not exist. With kubeadm, the flag is in /etc/kubernetes/manifests/kube-apiserver.yaml.
pintle cluster shell cka server-1 -- sh -e <<'END'
journalctl -u pintle -n 3
ls /var/lib/pintle-node
sed -i 's/audit.yaml/audit-policy.yaml/' /var/lib/pintle-node/config.yaml
systemctl restart pintle
END

: "${EXERCISE:?run this with exercises/run solution --apply}"

# --force evicts the pod that no controller will replace.
kubectl drain node-1 --ignore-daemonsets --delete-emptydir-data --force
pintle cluster shell cka node-1 -- sh -e <<'END'
echo 'kubelet-arg: max-pods=50' >> /var/lib/pintle-node/config.yaml
systemctl restart pintle
END
kubectl uncordon node-1

: "${EXERCISE:?run this with exercises/run solution --apply}"

# With kubeadm you stop and start the control plane by moving its manifests out of /etc/kubernetes/manifests and back.
# The last two flags make every watcher list again, so that none keeps the newer state in its cache.
pintle cluster shell cka server-1 -- sh -e <<'END'
systemctl stop pintle
mv /var/lib/pintle/store /var/lib/store.old
etcdutl snapshot restore /var/lib/backup.db --data-dir /var/lib/pintle/store --bump-revision 1000000000 --mark-compacted
systemctl start pintle
END

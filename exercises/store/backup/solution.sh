: "${EXERCISE:?run this with exercises/run solution --apply}"

pintle cluster shell cka server-1 -- sh -e <<'END'
cd /etc/kubernetes/pki/etcd
etcdctl --endpoints https://127.0.0.1:2379 --cacert ca.crt --cert server.crt --key server.key snapshot save /var/lib/backup.db
etcdutl snapshot status /var/lib/backup.db -w table
END

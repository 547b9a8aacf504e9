nearly_backup() {
  on server-1 mv /var/lib/backup.db /var/lib/snapshot.db
  refused "another name" "server-1 has no /var/lib/backup.db"

  store get /registry --prefix | on server-1 sh -c 'cat > /var/lib/backup.db'
  refused "a listing of the keys" "etcdutl cannot read the file"
}

nearly_etcdctl() {
  local pki=/etc/kubernetes/pki/etcd
  on server-1 env ETCDCTL_API=2 etcdctl --endpoints https://127.0.0.1:2379 \
    --ca-file $pki/ca.crt --cert-file $pki/server.crt --key-file $pki/server.key rm /greeting
  store put /greeting hello
  refused "the v3 API" "/greeting is not hello in the v2 API"

  store put found /registry/configmaps/default/treasure
  refused "a guessed namespace" "the key found does not name the ConfigMap's key"
}

nearly_restore() {
  start_again
  on server-1 etcdutl snapshot restore /var/lib/backup.db --data-dir /var/lib/etcd
  on server-1 systemctl restart pintle
  refused "a directory that the store does not use" "the ConfigMap orders is missing"

  kubectl create configmap orders --from-literal=open=17
  kubectl delete configmap mistake
  refused "the ConfigMap is made again" "the ConfigMap orders is not the snapshot's"
}

nearly_restore_three() {
  local server peer
  peer=https://$(address server-1):2380
  on server-3 systemctl stop pintle
  refused "one server is not started" "the store of server-1 does not have three healthy members"

  for server in server-2 server-1; do
    on $server systemctl stop pintle
  done
  on server-1 sh -e <<END
mv /var/lib/pintle/store /var/lib/store.restored
etcdutl snapshot restore /var/lib/backup.db --data-dir /var/lib/pintle/store --name server-1 \
  --initial-advertise-peer-urls $peer --initial-cluster server-1=$peer
systemctl start pintle
END
  refused "one server is restored as a store of its own" "the store of server-1 does not have three healthy members"
}

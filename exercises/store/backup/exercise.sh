set_up() {
  create_cluster
}

check() {
  expect "server-1 has no /var/lib/backup.db" on server-1 test -f /var/lib/backup.db
  expect "etcdutl cannot read the file" on server-1 etcdutl snapshot status /var/lib/backup.db
  expect "it is not a snapshot of this cluster" on server-1 grep -qF "$(field namespace/default .metadata.uid)" /var/lib/backup.db
}

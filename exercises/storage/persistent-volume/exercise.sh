set_up() {
  create_cluster
  on server-1 sh -c 'mkdir /var/lib/reports && echo profit > /var/lib/reports/march'
}

check() {
  expect "there is no volume reports that only one node may write to" has pv/reports '.spec.accessModes[*]' 'ReadWriteOnce(Pod)?'
  expect "no claim reports is bound to it" has pvc/reports .spec.volumeName reports
  expect "no pod reader mounts the claim at /data" mounts_claim reader reports /data
  expect "reader cannot read the node's files" prints profit kubectl exec reader -- cat /data/march
}

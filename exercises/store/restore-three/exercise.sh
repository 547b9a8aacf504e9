set_up() {
  local server
  create_cluster --servers 3
  lose_orders
  on server-1 cat /var/lib/backup.db >"$SCRATCH/backup.db"
  for server in server-2 server-3; do
    on $server sh -c 'cat > /var/lib/backup.db' <"$SCRATCH/backup.db"
  done
}

check() {
  expect_orders_restored
  expect "the store of server-1 does not have three healthy members" has_voters 3
}

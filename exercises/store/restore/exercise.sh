set_up() {
  create_cluster
  lose_orders
}

check() {
  expect_orders_restored
}

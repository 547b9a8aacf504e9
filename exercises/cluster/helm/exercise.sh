set_up() {
  need helm
  create_cluster
}

check() {
  expect "studio has no release paint" helm status paint -n studio
  expect "the release was not upgraded" helm status paint -n studio --revision 2
  expect "the release's values do not set the color to red" prints '.*color: red.*' helm get values paint -n studio
  expect "the ConfigMap paint is not red" has configmap/paint .data.color red -n studio
}

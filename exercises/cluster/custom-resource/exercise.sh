set_up() {
  create_cluster
}

check() {
  expect "there is no namespaced CRD greetings.example.com" has crd/greetings.example.com .spec.scope Namespaced
  expect "there is no Greeting spanish with the text hola" has greetings.v1.example.com/spanish .spec.text hola
  expect "a number is accepted as the text" not accepts_number
  expect "there is no ConfigMap spanish with that text" has configmap/spanish .data.text hola
  expect "another Greeting has no ConfigMap with its text" serves_all
}

accepts_number() {
  kubectl patch greetings.example.com spanish --type=merge -p '{"spec": {"text": 7}}' --dry-run=server
}

serves_all() {
  local name
  for name in $(field greetings.example.com '.items[*].metadata.name'); do
    [[ $(field "configmap/$name" .data.text) == "$(field "greetings.example.com/$name" .spec.text)" ]] || return
  done
}

set_up() {
  create_cluster
}

check() {
  expect "there is no ConfigMap settings with COLOR=blue" has configmap/settings .data.COLOR blue
  expect "there is no Secret login with that password" has secret/login .data.password "$(printf swordfish | base64)"
  expect "the pod app is not ready" is_ready pod/app
  expect "app takes no variable from the ConfigMap" has pod/app .spec.containers '.*"configMap(Key)?Ref":[^}]*"settings".*'
  expect "app has no volume with the Secret" has pod/app '.spec.volumes..secret' '.*"login".*'
  expect "COLOR is not blue in app" kubectl exec app -- sh -c 'env | grep -x COLOR=blue'
  expect "/login/password in app is not the password" prints swordfish kubectl exec app -- cat /login/password
}

set_up() {
  create_cluster
}

check() {
  expect "there is no class kept with the default's provisioner" has storageclass/kept .provisioner pintle.io/local
  expect "its volumes do not wait for a pod" has storageclass/kept .volumeBindingMode WaitForFirstConsumer
  expect "its volumes are deleted with their claims" has storageclass/kept .reclaimPolicy Retain
  expect "there is no claim data of that class" has pvc/data .spec.storageClassName kept
  expect "the claim is not for 16Mi" has pvc/data .spec.resources.requests.storage '16Mi|16777216'
  expect "no pod writer mounts the claim at /data" mounts_claim writer data /data
  expect "writer is not ready" is_ready pod/writer
  expect "the volume of data would be deleted with its claim" \
    has "pv/$(field pvc/data .spec.volumeName)" .spec.persistentVolumeReclaimPolicy Retain
}

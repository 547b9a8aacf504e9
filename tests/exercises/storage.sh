# create_claim NAME: one of the default class.
create_claim() {
  kubectl create -f - <<END
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: $1}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 16Mi}}}
END
}

nearly_deleted_claim() {
  kubectl delete pod ledger --now
  kubectl delete pvc ledger
  create_claim ledger
  rerun ledger 'volumes: [{name: data, persistentVolumeClaim: {claimName: ledger}}]' 'volumeMounts: [{name: data, mountPath: /data}]'
  refused "a claim that gets a new volume" "its /data/balance is not the old one"
}

nearly_persistent_volume() {
  rerun reader 'volumes: [{name: data, hostPath: {path: /var/lib/reports}}]' 'volumeMounts: [{name: data, mountPath: /data}]'
  refused "the pod mounts the directory itself" "no pod reader mounts the claim at /data"

  kubectl delete pvc reports
  create_claim reports
  refused "a claim of the default class" "no claim reports is bound to it"

  set_field pv/reports /spec/accessModes '["ReadWriteOnce", "ReadWriteMany"]'
  refused "a second access mode" "there is no volume reports that only one node may write to"
}

nearly_storage_class() {
  set_field "pv/$(field pvc/data .spec.volumeName)" /spec/persistentVolumeReclaimPolicy '"Delete"'
  refused "the class is corrected after it has made the volume" "the volume of data would be deleted with its claim"

  replace storageclass/kept '{"reclaimPolicy": null}'
  refused "the default policy" "its volumes are deleted with their claims"

  replace storageclass/kept '{"reclaimPolicy": "Retain", "volumeBindingMode": null}'
  refused "the default binding mode" "its volumes do not wait for a pod"
}

: "${EXERCISE:?run this with exercises/run solution --apply}"

# The policy Retain has kept the volume. It is Released, and binds again once it forgets the deleted claim's UID.
kubectl get pv
kubectl patch pv disk-7 -p '{"spec": {"claimRef": {"uid": null}}}'
kubectl apply -f - <<'END'
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: ledger}
spec:
  storageClassName: manual
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 1Gi}}
END

: "${EXERCISE:?run this with exercises/run solution --apply}"

# No scheduler has seen a pod without Events. The default one holds its Lease, but the pod asks for another.
kubectl get --raw '/readyz?verbose'
kubectl -n kube-system get leases
kubectl patch deployment web -p '{"spec": {"template": {"spec": {"schedulerName": "default-scheduler"}}}}'

# The new pod gets an Event, which says that the only node is unschedulable.
kubectl events
kubectl uncordon server-1

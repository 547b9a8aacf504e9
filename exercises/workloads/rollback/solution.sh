: "${EXERCISE:?run this with exercises/run solution --apply}"

# A plain `undo` would return to revision 2, which is bad too.
kubectl rollout history deployment web --revision=1
kubectl rollout undo deployment web --to-revision=1
kubectl scale deployment web --replicas=3
kubectl patch deployment web -p '{"spec": {"strategy": {"rollingUpdate": {"maxUnavailable": 0}}}}'

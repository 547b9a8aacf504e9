: "${EXERCISE:?run this with exercises/run solution --apply}"

# The log names a variable, which is misspelled in the ConfigMap. `logs --previous` shows the run before the present one.
kubectl logs deployment/orders
kubectl patch configmap orders --type=json -p '[{"op": "move", "from": "/data/DATABASE_ULR", "path": "/data/DATABASE_URL"}]'
kubectl set env deployment orders DATABASE_ULR- --from=configmap/orders

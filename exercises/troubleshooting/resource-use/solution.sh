: "${EXERCISE:?run this with exercises/run solution --apply}"

# Wait for a measurement in which a pod uses at least 30m.
until kubectl top pods | grep -E ' ([3-9][0-9]|[0-9]{3})m '; do sleep 2; done
kubectl label pod "$(kubectl top pods --sort-by=cpu --no-headers | awk 'NR == 1 { print $1 }')" hungry=true

: "${EXERCISE:?run this with exercises/run solution --apply}"

helm show values "$EXERCISE/chart"
helm install paint "$EXERCISE/chart" --namespace studio --create-namespace
helm upgrade paint "$EXERCISE/chart" --namespace studio --set color=red

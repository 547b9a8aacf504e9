: "${EXERCISE:?run this with exercises/run solution --apply}"

kubectl apply -f - <<'END'
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: greetings.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Greeting, plural: greetings}
  versions:
  - name: v1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec: {type: object, properties: {text: {type: string}}}
END
until kubectl get greetings; do sleep 1; done
kubectl apply -f - <<'END'
apiVersion: example.com/v1
kind: Greeting
metadata: {name: spanish}
spec: {text: hola}
END

# An operator does this whenever a Greeting or its ConfigMap changes.
kubectl get greetings --no-headers -o custom-columns=:.metadata.name,:.spec.text | while read -r name text; do
  kubectl create configmap "$name" --from-literal=text="$text" --dry-run=client -o yaml | kubectl apply -f -
done

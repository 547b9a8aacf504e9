: "${EXERCISE:?run this with exercises/run solution --apply}"

mkdir staging
cp -r "$EXERCISE/base" staging/
cat >staging/kustomization.yaml <<'END'
resources: [base]
namePrefix: staging-
replicas: [{name: worker, count: 2}]
END
kubectl apply -k staging

apiVersion: tekton.dev/v1
kind: PipelineRun
metadata: {name: "${NAME}"}
spec:
  workspaces:
  - {name: source, volumeClaimTemplate: {spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}}
  pipelineSpec:
    workspaces: [{name: source}]
    results: [{name: sum, value: $(tasks.add.results.sum)}]
    tasks:
    - name: write
      workspaces: [{name: source}]
      taskSpec:
        workspaces: [{name: source}]
        steps:
        - {name: count, image: "debian:13", script: "seq ${LAST} > /workspace/numbers"}
        - {name: keep, image: "debian:13", script: "cp /workspace/numbers /workspace/source"}
    - name: add
      runAfter: [write]
      workspaces: [{name: source}]
      taskSpec:
        workspaces: [{name: source}]
        results: [{name: sum}]
        sidecars: [{name: service, image: "service:test"}]
        steps:
        - name: add
          image: debian:13
          script: awk '{ sum += $1 } END { printf sum }' /workspace/source/numbers > $(results.sum.path)

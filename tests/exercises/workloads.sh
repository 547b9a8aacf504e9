nearly_autoscaling() {
  set_field hpa/busy /spec/metrics/0/resource/target '{"type": "AverageValue", "averageValue": "50m"}'
  refused "an amount, not a share" "its target is not 50% of the CPU request"

  set_field hpa/busy /spec/minReplicas 2
  refused "the second pod is forced" "its range is not 1 to 2"

  kubectl set resources deployment busy --requests=cpu=0 --limits=cpu=10m
  refused "a limit, not a request" "the pods of busy do not request 10m of CPU"
}

nearly_configuration() {
  local volume='volumes: [{name: login, secret: {secretName: login}}]' mount='volumeMounts: [{name: login, mountPath: /login}]'
  local color='valueFrom: {configMapKeyRef: {name: settings, key: COLOR}}'
  rerun app "$volume" "$mount, env: [{name: COLOR, value: blue}]"
  refused "a literal value" "app takes no variable from the ConfigMap"

  rerun app "$volume" "$mount, env: [{name: APP_COLOR, $color}]"
  refused "another variable" "COLOR is not blue in app"

  rerun app "$volume" "$mount, env: [{name: COLOR, $color}]"
  accepted "one key of the ConfigMap"

  set_field secret/login /data/password "\"$(echo swordfish | base64)\""
  refused "echo's newline in the password" "there is no Secret login with that password"
}

nearly_rollback() {
  set_field deployment/web /spec/strategy/rollingUpdate/maxUnavailable 1
  refused "one pod may be unavailable" "an update may take pods away before their replacements are available"

  set_field deployment/web /spec/strategy/rollingUpdate/maxUnavailable '"25%"'
  accepted "the default, which rounds down to none"

  kubectl rollout undo deployment web --to-revision=2
  refused "a plain undo" "http://web does not respond with 'hello from web'"
}

nearly_scheduling() {
  local toleration='tolerations: [{operator: Exists}]' ssd='{matchExpressions: [{key: disk, operator: In, values: [ssd]}]}'
  rerun database 'nodeName: node-1, nodeSelector: {disk: ssd}'
  refused "the scheduler is bypassed" "database does not tolerate the taint of node-1, so the scheduler cannot place it"

  rerun database "$toleration, nodeName: node-1,
    affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, preference: $ssd}]}}"
  refused "a preference" "database does not require the label"

  rerun database "$toleration,
    affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [$ssd]}}}"
  accepted "an affinity, and a toleration of all taints"

  set_field limitrange/memory /spec/limits '[{"type": "Container", "max": {"memory": "64Mi"}}]'
  refused "a maximum, which is also the default" "a container cannot name a higher limit"
}

nearly_self_healing() {
  local container=/spec/template/spec/containers/0
  kubectl rollout restart deployment web
  refused "the restart is not shown" "no container of web was restarted"

  set_field deployment/web $container/readinessProbe '{"tcpSocket": {"port": 8080}}'
  refused "a readiness probe that only connects" "the readiness probe makes no request"

  unset_field deployment/web $container/readinessProbe
  refused "only a liveness probe" "web has no readiness probe"
}

nearly_static_pod() {
  on node-1 cat /etc/kubernetes/manifests/agent.yaml | on server-1 tee /etc/kubernetes/manifests/agent.yaml
  on node-1 rm /etc/kubernetes/manifests/agent.yaml
  await kubectl get pod agent-server-1
  await not kubectl get pod agent-node-1
  refused "the wrong node" "there is no mirror pod agent-node-1"

  rerun agent-node-1 'nodeName: node-1'
  refused "an ordinary pod of that name" "there is no mirror pod agent-node-1"
}

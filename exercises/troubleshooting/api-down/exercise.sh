set_up() {
  create_cluster
  on server-1 systemctl stop pintle
  on server-1 tee /var/lib/pintle-node/audit-policy.yaml <<'END'
apiVersion: audit.k8s.io/v1
kind: Policy
rules: [{level: Metadata, resources: [{resources: [secrets]}]}]
END
  on server-1 tee -a /var/lib/pintle-node/config.yaml <<'END'
kube-apiserver-arg:
- audit-policy-file=/var/lib/pintle-node/audit.yaml
- audit-log-path=/var/log/audit.log
END
  await not on server-1 systemctl start pintle
}

check() {
  local name=audited-$$
  expect "Secrets cannot be read" kubectl get secret $name --ignore-not-found
  expect "a request for a Secret is not in /var/log/audit.log" on server-1 grep -q $name /var/log/audit.log
}

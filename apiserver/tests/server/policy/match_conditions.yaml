# Match conditions of webhooks. These have no server, so a request fails if one is called.
templates:
  validating:
    post: /apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations
    at: /webhooks/0
    body: &configuration
      metadata: {name: $case}
      webhooks:
      - name: $case.example.com
        sideEffects: None
        admissionReviewVersions: [v1]
        clientConfig: {url: "https://127.0.0.1:1"}
        objectSelector: {matchLabels: {webhook: $case}}
        rules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [configmaps]}]
        matchConditions: [{name: a, expression: "request.userInfo.username == 'admin'"}, {name: b, expression: "object.data.v == 'call'"}]
  mutating: {post: /apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations, at: /webhooks/0, body: *configuration}
  create: {post: "/api/v1/namespaces/default/configmaps?dryRun=All", at: /data, body: {metadata: {name: a, labels: {webhook: $case}}, data: {}}}
steps:
- {case: ignoring, use: validating, with: {failurePolicy: Ignore}}
- {case: validating, use: validating}
- {case: mutating, use: mutating}
- {name: error, case: validating, use: create, wait: true}
- {name: error, case: mutating, use: create, wait: true}
- {name: error, case: ignoring, use: create}
- {name: "false", case: validating, use: create, with: {v: skip}}
- {name: "false", case: mutating, use: create, with: {v: skip}}

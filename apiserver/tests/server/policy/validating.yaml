# ValidatingAdmissionPolicy. Each policy selects the objects whose label `case` has its name.
templates:
  policy:
    post: &policies /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies
    body:
      metadata: {name: $case}
      spec:
        matchConstraints:
          objectSelector: {matchLabels: {case: $case}}
          resourceRules: [{apiGroups: ["*"], apiVersions: ["*"], operations: ["*"], resources: ["*"]}]
        validations: [{expression: "false"}]
    at: /spec
  binding:
    post: /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings
    body: {metadata: {name: $case}, spec: {policyName: $case, validationActions: [Deny]}}
    at: /spec
  create: {post: "/api/v1/namespaces/validating/configmaps?dryRun=All", at: /data, body: {metadata: {name: a, labels: {case: $case}}, data: {}}}
  namespace: {post: "/api/v1/namespaces?dryRun=All", body: {metadata: {name: a, labels: {case: $case}}}}
  param: {post: /api/v1/namespaces/validating/configmaps, at: "", body: {}}
steps:
- {name: namespace, post: /api/v1/namespaces, body: {metadata: {name: validating, labels: {team: a}}}}
- {name: role, post: /apis/rbac.authorization.k8s.io/v1/namespaces/validating/roles, body: {metadata: {name: a}, rules: [{apiGroups: [""], resources: [configmaps], verbs: [create]}]}}
- name: role binding
  post: /apis/rbac.authorization.k8s.io/v1/namespaces/validating/rolebindings
  body: {metadata: {name: a}, roleRef: {kind: Role, name: a}, subjects: [{kind: User, name: alice}, {kind: ServiceAccount, name: robot}]}
- {name: first parameter, use: param, with: {metadata: {name: first, labels: {limit: "yes"}}, data: {max: "5"}}}
- {name: second parameter, use: param, with: {metadata: {name: second, labels: {limit: "yes"}}, data: {max: "2"}}}
- {name: stored object, use: param, with: {metadata: {name: stored, labels: {case: old}}, data: {v: "1"}}}

- case: messages
  use: policy
  with:
    variables: [{name: v, expression: object.data.v}, {name: twice, expression: variables.v + variables.v}, {name: unused, expression: object.missing}]
    validations:
    - {expression: " variables.v != 'plain' "}
    - {expression: "variables.v != 'message'", message: " fixed ", reason: Forbidden}
    - {expression: "variables.v != 'computed'", message: unused, messageExpression: "'is ' + variables.twice", reason: RequestEntityTooLarge}
    - {expression: "variables.v != 'fallback'", message: fallback, messageExpression: "string(object.missing)"}
- {case: messages, use: binding}
- {case: warn, use: policy, with: {validations: [{expression: "false"}, {expression: object.missing == 1}]}}
- {case: warn, use: binding, with: {validationActions: [Warn, Audit]}}
- {case: ignore, use: policy, with: {failurePolicy: Ignore, validations: [{expression: "int(object.data.v) < 5"}]}}
- {case: ignore, use: binding}
- {case: unbound, use: policy}
- {case: narrowed, use: policy}
- {case: narrowed, use: binding, with: {matchResources: {excludeResourceRules: [{apiGroups: [""], apiVersions: [v1], operations: ["*"], resources: [configmaps]}]}}}
- {case: conditions, use: policy, with: {matchConditions: [{name: a, expression: object.a == 1}, {name: b, expression: object.b == 1}, {name: c, expression: "object.data.v == 'a'"}]}}
- {case: conditions, use: binding}
- {case: annotation, use: policy, with: {validations: [], auditAnnotations: [{key: a, valueExpression: string(object.data.v)}]}}
- {case: annotation, use: binding, with: {validationActions: [Audit]}}
- case: inputs
  use: policy
  with:
    validations:
    - expression: "false"
      messageExpression: >-
        [request.operation, request.name, request.?namespace.orValue('-'), request.kind.kind, request.resource.resource, request.userInfo.username,
        string(request.dryRun), string(request.options.kind), string(object.kind), string(object.apiVersion), string(oldObject == null),
        string(has(object.metadata.uid)), namespaceObject == null ? 'no namespace' : namespaceObject.metadata.labels.team].join(' ')
- {case: inputs, use: binding}
- {case: old, use: policy, with: {validations: [{expression: "object != null && object.data == oldObject.data", messageExpression: "request.operation + ' of ' + oldObject.data.v"}]}}
- {case: old, use: binding}
- case: authorizer
  use: policy
  with:
    validations:
    - expression: authorizer.requestResource.check('create').allowed() && authorizer.path('/healthz').check('get').allowed()
    - expression: authorizer.serviceAccount('validating', 'robot').group('').resource('configmaps').namespace('validating').check('create').allowed()
    - {expression: "authorizer.group('').resource('secrets').check('get').allowed()", message: may not read secrets}
- {case: authorizer, use: binding}
- {case: named, use: policy, with: &limited {paramKind: {apiVersion: v1, kind: ConfigMap}, validations: [{expression: "int(object.data.v) <= int(params.data.max)", messageExpression: "'over ' + params.kind + ' ' + params.metadata.name"}]}}
- {case: named, use: binding, with: {paramRef: {name: first, parameterNotFoundAction: Deny}}}
- {case: selected, use: policy, with: *limited}
- {case: selected, use: binding, with: {paramRef: {namespace: validating, selector: {matchLabels: {limit: "yes"}}, parameterNotFoundAction: Deny}}}
- {case: required, use: policy, with: *limited}
- {case: required, use: binding, with: {validationActions: [Warn], paramRef: {name: missing, parameterNotFoundAction: Deny}}}
- {case: optional, use: policy, with: *limited}
- {case: optional, use: binding, with: {paramRef: {selector: {matchLabels: {a: b}}, parameterNotFoundAction: Allow}}}
- {case: unreferenced, use: policy, with: {paramKind: {apiVersion: v1, kind: ConfigMap}, validations: [{expression: params != null}]}}
- {case: unreferenced, use: binding}
- {case: cluster-param, use: policy, with: {paramKind: {apiVersion: v1, kind: Namespace}}}
- {case: cluster-param, use: binding, with: {paramRef: {name: a, namespace: a, parameterNotFoundAction: Allow}}}
- {case: unknown-param, use: policy, with: {paramKind: {apiVersion: example.com/v1, kind: Missing}}}
- {case: unknown-param, use: binding}
- {case: costly, use: policy, with: {validations: [{expression: &costly "[object.data.v + object.data.v].all(a, [a + a + a + a].all(b, [b + b + b + b].all(c, [c + c + c + c].all(d, [d + d + d + d].all(e, e.contains(e))))))"}]}}
- {case: costly, use: binding}
- case: scale
  use: policy
  with: {matchConstraints: {objectSelector: {matchLabels: null}, resourceRules: [{apiGroups: [apps], apiVersions: [v1], operations: [UPDATE], resources: [deployments/scale], resourceNames: [scaled]}]}, validations: [{expression: object.spec.replicas <= oldObject.spec.replicas, messageExpression: "request.subResource + ' ' + object.kind"}]}
- {case: scale, use: binding}
- case: equivalent
  use: policy
  with: {matchConstraints: {resourceRules: [{apiGroups: [autoscaling], apiVersions: [v1], operations: [CREATE], resources: [horizontalpodautoscalers]}]}, validations: [{expression: "false", messageExpression: "[string(object.apiVersion), request.kind.version, request.requestKind.version, string(object.spec.targetCPUUtilizationPercentage)].join(' ')"}]}
- {case: equivalent, use: binding}
- {case: last, use: policy}
- {case: last, use: binding}
- {case: last, use: create, wait: true}

- {name: passes, case: messages, use: create, with: {v: fine}}
- {name: default message, case: messages, use: create, with: {v: plain}}
- {name: fixed message, case: messages, use: create, with: {v: message}}
- {name: computed message, case: messages, use: create, with: {v: computed}}
- {name: failing message, case: messages, use: create, with: {v: fallback}}
- {name: failing variable, case: messages, use: create, with: {other: a}}
- {case: warn, use: create}
- {name: error, case: ignore, use: create, with: {v: a}}
- {name: "false", case: ignore, use: create, with: {v: "9"}}
- {case: unbound, use: create}
- {case: narrowed, use: create}
- {case: narrowed, use: namespace}
- {name: errors, case: conditions, use: create, with: {v: a}}
- {name: one is false, case: conditions, use: create, with: {v: b}}
- {name: value, case: annotation, use: create, with: {v: a}}
- {name: error, case: annotation, use: create, with: {other: a}}
- {case: inputs, use: create}
- {case: inputs, use: namespace}
- {name: update, patch: /api/v1/namespaces/validating/configmaps/stored, body: {data: {v: "2"}}}
- {name: delete, delete: /api/v1/namespaces/validating/configmaps/stored}
- {name: administrator, case: authorizer, use: create}
- {name: user, case: authorizer, use: create, as: alice}
- {name: within, case: named, use: create, with: {v: "5"}}
- {name: over, case: named, use: create, with: {v: "6"}}
- {name: over one, case: selected, use: create, with: {v: "3"}}
- {case: required, use: create}
- {case: optional, use: create}
- {case: unreferenced, use: create}
- {case: named, name: cluster-scoped object, post: "/apis/rbac.authorization.k8s.io/v1/clusterroles?dryRun=All", body: {metadata: {name: a, labels: {case: $case}}}}
- {case: cluster-param, use: create}
- {case: unknown-param, use: create}
- {name: cheap, case: costly, use: create, with: {v: a}}
- {name: over the call limit, case: costly, use: create, with: {v: aaaaaaaaaaaaaaaaaaaaaaaaa}}
- {name: over the budget, case: costly, use: create, with: {v: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa}}
- name: deployment
  post: /apis/apps/v1/namespaces/validating/deployments
  body: {metadata: {name: scaled}, spec: {selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {containers: [{name: a, image: a}]}}}}
- {name: scale up, patch: /apis/apps/v1/namespaces/validating/deployments/scaled/scale, body: {spec: {replicas: 2}}}
- {name: other version, case: equivalent, post: "/apis/autoscaling/v2/namespaces/validating/horizontalpodautoscalers?dryRun=All", body: {metadata: {name: a, labels: {case: $case}}, spec: {maxReplicas: 2, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: a}}}}
- {name: policies are exempt, case: last, use: policy, at: /metadata, with: {name: exempt, labels: {case: last}}}
- {name: unbind, delete: /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings/last}
- {name: unbound again, case: last, use: create, wait: true}

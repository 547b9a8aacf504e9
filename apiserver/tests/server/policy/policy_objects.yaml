# Validation of admission policies, bindings and match conditions.
templates:
  validating:
    post: /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies?dryRun=All
    at: /spec
    body:
      metadata: {name: checked}
      spec:
        matchConstraints: &match {resourceRules: [{apiGroups: [apps], apiVersions: [v1], operations: [CREATE], resources: [deployments]}]}
        validations: [{expression: "true"}]
  mutating:
    post: /apis/admissionregistration.k8s.io/v1/mutatingadmissionpolicies?dryRun=All
    at: /spec
    body:
      metadata: {name: checked}
      spec: {matchConstraints: *match, reinvocationPolicy: Never, mutations: [{patchType: JSONPatch, jsonPatch: {expression: "[JSONPatch{}]"}}]}
  binding:
    post: /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings?dryRun=All
    at: /spec
    body: {metadata: {name: checked}, spec: {policyName: checked, validationActions: [Deny]}}
  mutating binding:
    post: /apis/admissionregistration.k8s.io/v1/mutatingadmissionpolicybindings?dryRun=All
    at: /spec
    body: {metadata: {name: checked}, spec: {policyName: checked}}
  webhook:
    post: /apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations?dryRun=All
    at: /webhooks/0
    body:
      metadata: {name: checked}
      webhooks: [{name: a.example.com, sideEffects: None, admissionReviewVersions: [v1], clientConfig: {url: "https://127.0.0.1:1"}}]
  status: {patch: "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies/checked/status?dryRun=All", at: /status, body: {status: {}}}
steps:
- {name: defaults, use: validating, show: [/spec, /status, /metadata/generation]}
- {name: defaults of a mutating policy, use: mutating, show: [/spec]}
- {name: defaults of a binding, use: binding, with: {matchResources: {}, paramRef: {name: a, parameterNotFoundAction: Allow}}, show: [/spec]}
- {name: empty policy, use: validating, with: {matchConstraints: null, validations: null}}
- {name: empty mutating policy, use: mutating, with: {matchConstraints: null, mutations: null, reinvocationPolicy: null}}
- {name: empty binding, use: binding, with: {policyName: null, validationActions: null}}
- {name: empty mutating binding, use: mutating binding, with: {policyName: null, paramRef: {}}}
- {name: reserved name, use: validating, at: /metadata, with: {name: a.static.k8s.io}}
- {name: bad name, use: binding, at: /metadata, with: {name: A}}
- {name: bad enums, use: validating, with: {failurePolicy: Maybe, matchConstraints: {matchPolicy: Close, resourceRules: []}}}
- {name: empty paramKind, use: validating, with: {paramKind: {}}}
- {name: bad paramKind, use: validating, with: {paramKind: {apiVersion: A_/1, kind: 1a}}}
- {name: paramKind with two slashes, use: validating, with: {paramKind: {apiVersion: a/b/c, kind: A}}}
- {name: paramKind without a version, use: mutating, with: {paramKind: {apiVersion: a/, kind: A}}}
- name: bad rules and selectors
  use: validating
  with:
    matchConstraints:
      namespaceSelector: {matchExpressions: [{key: a, operator: In}]}
      objectSelector: {matchLabels: {a: "-"}}
      excludeResourceRules: [{resourceNames: [a, a, .., a/b], operations: ["*", GET], scope: Some}]
- name: bad validations
  use: validating
  with:
    validations:
    - {expression: " "}
    - {expression: "1 +"}
    - {expression: "1"}
    - {expression: object.spec.paused}
    - {expression: params.a == 1}
    - {expression: variables.a == 1}
    - {expression: request.uid == ''}
    - {expression: "namespaceObject.metadata.name == 1"}
    - {expression: "true", messageExpression: " ", message: " ", reason: Unauthorized}
    - {expression: "true", messageExpression: "1", message: "a\nb"}
    - {expression: "true", messageExpression: "authorizer.path('/').check('get').reason()"}
    - {expression: "Object{} != null"}
    - {expression: "true &&\ntrue"}
- name: variables
  use: validating
  with:
    variables:
    - {name: early, expression: variables.late}
    - {name: late, expression: "[{'a': 1}]"}
    - {name: " ", expression: " "}
    - {name: a-b, expression: "1"}
    - {name: if, expression: "1"}
    - {name: optional, expression: optional.of(1)}
    validations: [{expression: "variables.late[0].a == 'a'"}, {expression: "variables.early == variables.optional + 1"}]
- {name: duplicate variables, use: validating, with: {variables: [{name: a, expression: "1"}, {name: a, expression: "'a'"}], validations: [{expression: "variables.a == 'a'"}]}}
- name: audit annotations
  use: validating
  with:
    auditAnnotations: [{key: a, valueExpression: "null"}, {key: a, valueExpression: " 1"}, {key: a/b, valueExpression: " "}, {key: "", valueExpression: "'a'"}]
- name: too many audit annotations
  use: validating
  with: {auditAnnotations: [&a {key: a, valueExpression: "null"}, *a, *a, *a, *a, *a, *a, *a, *a, *a, *a, *a, *a, *a, *a, *a, *a, *a, *a, *a, *a]}
- name: match conditions of a policy
  use: validating
  with:
    variables: [{name: a, expression: "true"}]
    matchConditions: [{name: a, expression: variables.a}, {name: a, expression: params == null}, {name: "", expression: ""}, {name: "-", expression: " 1"}]
- name: match conditions of a mutating policy
  use: mutating
  with: {variables: [{name: a, expression: "true"}], matchConditions: [{name: a, expression: variables.a}]}
- name: match conditions of a webhook
  use: webhook
  with:
    timeoutSeconds: 0
    matchConditions: [{name: a, expression: "... [] bad"}, {name: b, expression: params == null}, {name: c, expression: "authorizer.requestResource.check('get').allowed() && namespaceObject == null"}]
- name: bad mutations
  use: mutating
  with:
    reinvocationPolicy: Always
    variables: [{name: a, expression: "Object{}"}]
    mutations:
    - {}
    - {patchType: Merge}
    - {patchType: JSONPatch, applyConfiguration: {expression: "Object{}"}}
    - {patchType: ApplyConfiguration, jsonPatch: {expression: "[]"}}
    - {patchType: JSONPatch, jsonPatch: {expression: " "}}
    - {patchType: JSONPatch, jsonPatch: {expression: "[]"}}
    - {patchType: JSONPatch, jsonPatch: {expression: "[JSONPatch{op: 1}]"}}
    - {patchType: ApplyConfiguration, applyConfiguration: {expression: " Object.spec{}"}}
- {name: mutation on delete, use: mutating, with: {matchConstraints: &delete {resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE, DELETE], resources: [pods]}]}}}
- {name: mutating binding on delete, use: mutating binding, with: {matchResources: *delete}}
- {name: bad actions, use: binding, with: {policyName: A, validationActions: [Deny, Warn, Warn, Log]}}
- {name: bad paramRef, use: binding, with: {paramRef: {name: a/b, namespace: A, selector: {matchLabels: {a: "-"}}, parameterNotFoundAction: Skip}}}
- {name: create, use: validating, post: /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies, with: {paramKind: {apiVersion: v1, kind: Secret}}}
- {name: update, patch: /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies/checked, body: {spec: {validations: [{expression: other}]}}}
- {name: bad status, use: status, with: {typeChecking: {expressionWarnings: [{fieldRef: " "}, {fieldRef: "spec.a[0]", warning: a}]}}}
- {name: bad status conditions, use: status, with: {conditions: [{type: A, status: Maybe, reason: A, message: "", lastTransitionTime: "2020-01-01T00:00:00Z"}]}}
- name: role
  post: /apis/rbac.authorization.k8s.io/v1/clusterroles
  body: {metadata: {name: author}, rules: [{apiGroups: [admissionregistration.k8s.io], resources: ["*"], verbs: ["*"]}, {apiGroups: [""], resources: [secrets], resourceNames: [mine], verbs: [get]}]}
- name: role binding
  post: /apis/rbac.authorization.k8s.io/v1/clusterrolebindings
  body: {metadata: {name: author}, roleRef: {kind: ClusterRole, name: author}, subjects: [{kind: User, name: bob}]}
- {name: readable paramRef, use: binding, as: bob, wait: true, with: {paramRef: {name: mine, parameterNotFoundAction: Deny}}}
- {name: unreadable paramRef, use: binding, as: bob, with: {paramRef: {name: other, parameterNotFoundAction: Deny}}}
- {name: unreadable selection, use: binding, as: bob, with: {paramRef: {selector: {}, parameterNotFoundAction: Deny}}}
- {name: paramRef of a missing policy, use: binding, as: bob, with: {policyName: missing, paramRef: {name: mine, parameterNotFoundAction: Deny}}}
- {name: paramRef of a missing mutating policy, use: mutating binding, as: bob, with: {paramRef: {name: mine, parameterNotFoundAction: Deny}}}
- {name: unreadable paramKind, use: validating, as: bob, with: {paramKind: {apiVersion: v1, kind: Secret}}}
- {name: unreadable paramKind of an invalid policy, use: mutating, as: bob, with: {failurePolicy: Maybe, paramKind: {apiVersion: v1, kind: Secret}}}
- {name: policy of an unknown kind, use: validating, post: &policies /apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies, at: "", with: {metadata: {name: unknown}, spec: {paramKind: {apiVersion: example.com/v1, kind: Missing}}}}
- {name: policy without parameters, use: validating, post: *policies, at: /metadata, with: {name: plain}}
- {name: paramRef of an unknown kind, use: binding, as: bob, wait: true, with: {policyName: unknown, paramRef: {name: mine, parameterNotFoundAction: Deny}}}
- {name: paramRef without a paramKind, use: binding, as: bob, wait: true, with: {policyName: plain, paramRef: {name: mine, parameterNotFoundAction: Deny}}}
- {name: reserved name of an invalid webhook, use: webhook, at: "", with: {metadata: {name: a.static.k8s.io}, webhooks: [{name: a.example.com, sideEffects: None, admissionReviewVersions: [v1]}]}}
- {name: reserved policy name in a binding, use: binding, with: {policyName: a.static.k8s.io}}

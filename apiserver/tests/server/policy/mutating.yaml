# MutatingAdmissionPolicy. Each policy selects the objects whose label `case` has its name.
templates:
  policy:
    post: /apis/admissionregistration.k8s.io/v1/mutatingadmissionpolicies
    body:
      metadata: {name: $case}
      spec:
        matchConstraints:
          objectSelector: {matchLabels: {case: $case}}
          resourceRules: [{apiGroups: ["*"], apiVersions: ["*"], operations: ["*"], resources: ["*"]}]
        reinvocationPolicy: Never
    at: /spec
  binding:
    post: /apis/admissionregistration.k8s.io/v1/mutatingadmissionpolicybindings
    body: {metadata: {name: $case}, spec: {policyName: $case}}
    at: /spec
  create: {post: "/api/v1/namespaces/mutating/configmaps?dryRun=All", at: /data, body: {metadata: {name: a, labels: {case: $case}}, data: {v: a}}, show: [/data]}
  template:
    post: /api/v1/namespaces/mutating/podtemplates?dryRun=All
    body: {metadata: {name: a, labels: {case: $case}}, template: {spec: {containers: [{name: a, image: a}]}}}
    show: [/template/spec/containers]
  custom:
    post: /apis/mutating.example.com/v1/things?dryRun=All
    body: {apiVersion: mutating.example.com/v1, kind: Thing, metadata: {name: a, labels: {case: $case}}, spec: {}}
    show: [/spec]
steps:
- {name: namespace, post: /api/v1/namespaces, body: {metadata: {name: mutating, labels: {team: a}}}}
- name: CRD
  post: /apis/apiextensions.k8s.io/v1/customresourcedefinitions
  body:
    metadata: {name: things.mutating.example.com}
    spec:
      group: mutating.example.com
      scope: Cluster
      names: {plural: things, kind: Thing}
      versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, properties: {spec: {type: object, properties: {inner: {type: object, properties: {a: {type: integer}, b: {type: integer, default: 7}}}}}}}}}]
- {name: parameter, post: /api/v1/namespaces/mutating/configmaps, body: {metadata: {name: param}, data: {suffix: p}}}
- {name: stored object, post: /api/v1/namespaces/mutating/configmaps, body: {metadata: {name: stored, labels: {case: sequence}}, data: {v: a}}}

- case: sequence
  use: policy
  with:
    paramKind: {apiVersion: v1, kind: ConfigMap}
    matchConditions: [{name: a, expression: "object == null || object.data.v != 'skip'"}]
    variables: [{name: v, expression: object.data.v}]
    mutations:
    - {patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{data: {'v': variables.v + params.data.suffix}}"}}
    - {patchType: JSONPatch, jsonPatch: {expression: "[JSONPatch{op: 'add', path: '/data/' + jsonpatch.escapeKey('w'), value: variables.v + namespaceObject.metadata.labels.team}]"}}
- {case: sequence, use: binding, with: {paramRef: {name: param, parameterNotFoundAction: Deny}}}
- {case: sidecar, use: policy, with: {mutations: [{patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{template: Object.template{spec: Object.template.spec{containers: [Object.template.spec.containers{name: 'b', image: 'b:1', ports: [Object.template.spec.containers.ports{containerPort: 80}]}]}}}"}}]}}
- {case: sidecar, use: binding}
- {case: atomic, use: policy, with: {mutations: [{patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{template: Object.template{spec: Object.template.spec{containers: [Object.template.spec.containers{name: 'a', args: ['a']}]}}}"}}]}}
- {case: atomic, use: binding}
- case: failures
  use: policy
  with: &failures
    mutations:
    - {patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{other: 1}"}}
    - {patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{data: {'v': 1}}"}}
    - {patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{metadata: Object.spec{}}"}}
    - {patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{data: object.missing}"}}
    - {patchType: JSONPatch, jsonPatch: {expression: "[JSONPatch{op: 'remove', path: '/data/missing'}]"}}
    - {patchType: JSONPatch, jsonPatch: {expression: "[JSONPatch{}]"}}
    - {patchType: JSONPatch, jsonPatch: {expression: "[JSONPatch{op: 'add', path: '/metadata', value: Object.metadata{a: Object.b{}}}]"}}
    - {patchType: JSONPatch, jsonPatch: {expression: "[JSONPatch{op: 'copy', from: '/data/v', path: '/data/w'}]"}}
- {case: failures, use: binding}
- {case: ignored, use: policy, with: {<<: *failures, failurePolicy: Ignore}}
- {case: ignored, use: binding}
- {case: tested, use: policy, with: {mutations: [{patchType: JSONPatch, jsonPatch: {expression: "[JSONPatch{op: 'add', path: '/data/w', value: 'w'}, JSONPatch{op: 'test', path: '/data/v', value: 'a'}]"}}]}}
- {case: tested, use: binding}
- {case: undecodable, use: policy, with: {failurePolicy: Ignore, mutations: [{patchType: JSONPatch, jsonPatch: {expression: "[JSONPatch{op: 'add', path: object.data.v, value: 1}]"}}]}}
- {case: undecodable, use: binding}
- {case: reinvoked, use: policy, with: {reinvocationPolicy: IfNeeded, mutations: [{patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{data: {'v': object.data.v + 'x'}}"}}]}}
- {case: reinvoked, use: binding}
- {case: custom-apply, use: policy, with: {mutations: [{patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{spec: Object.spec{inner: Object.spec.inner{a: 1}}}"}}]}}
- {case: custom-apply, use: binding}
- {case: custom-patch, use: policy, with: {mutations: [{patchType: JSONPatch, jsonPatch: {expression: "[JSONPatch{op: 'add', path: '/spec/inner', value: Object.spec.inner{a: 1, other: 2}}]"}}]}}
- {case: custom-patch, use: binding}
- {case: missing-param, use: policy, with: &marked {paramKind: {apiVersion: v1, kind: ConfigMap}, mutations: [{patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{data: {'w': 'w'}}"}}]}}
- {case: missing-param, use: binding, with: {paramRef: {name: missing, parameterNotFoundAction: Deny}}}
- {case: unknown-param, use: policy, with: {<<: *marked, paramKind: {apiVersion: v1, kind: Missing}}}
- {case: unknown-param, use: binding}
- {case: condition, use: policy, with: {<<: *marked, matchConditions: [{name: a, expression: object.missing == 1}]}}
- {case: condition, use: binding}
- {case: last, use: policy, with: *marked}
- {case: last, use: binding}
- {case: last, use: create, wait: true}

- {case: sequence, use: create}
- {name: skipped, case: sequence, use: create, with: {v: skip}}
- {name: update, patch: /api/v1/namespaces/mutating/configmaps/stored, body: {data: {v: b}}, show: [/data]}
- {name: delete, delete: /api/v1/namespaces/mutating/configmaps/stored}
- {case: sidecar, use: template}
- {case: atomic, use: template}
- {case: failures, use: create}
- {case: ignored, use: create}
- {name: holds, case: tested, use: create}
- {name: does not hold, case: tested, use: create, with: {v: b}}
- {name: unknown field, case: undecodable, use: create, with: {v: /other}}
- {name: wrong type, case: undecodable, use: create, with: {v: /immutable}}
- {case: reinvoked, use: create}
- {case: custom-apply, use: custom, wait: true}
- {case: custom-patch, use: custom}
- {case: missing-param, use: create}
- {case: unknown-param, use: create}
- {case: condition, use: create}

# Evaluation of CRD validation rules on create, update and status update.
templates:
  create: {post: "/apis/rules.example.com/v1/things?dryRun=All", at: /spec, body: &thing {apiVersion: rules.example.com/v1, kind: Thing, metadata: {name: a}, spec: {}}}
  update: {patch: "/apis/rules.example.com/v1/things/a?dryRun=All", at: /spec, body: {spec: {}}}
  status: {patch: /apis/rules.example.com/v1/things/a/status, at: /status, body: {status: {}}}
steps:
- name: CRD without rules
  post: /apis/apiextensions.k8s.io/v1/customresourcedefinitions
  body:
    metadata: {name: things.rules.example.com}
    spec:
      group: rules.example.com
      scope: Cluster
      names: {plural: things, kind: Thing}
      versions:
      - {name: v1, served: true, storage: true, subresources: {status: {}}, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
- name: an object that later rules reject
  use: create
  post: /apis/rules.example.com/v1/things
  wait: true
  with: {small: 9, fixed: 1, list: [1, 9], keyed: [{k: a, v: 9}, {k: b, v: 1}], map: {a: 9}, atomic: {a: 9, b: 9}, never: 1, grows: 5}
- name: CRD with rules
  patch: /apis/apiextensions.k8s.io/v1/customresourcedefinitions/things.rules.example.com
  body:
    spec:
      versions:
      - name: v1
        served: true
        storage: true
        subresources: {status: {}}
        schema:
          openAPIV3Schema:
            type: object
            x-kubernetes-validations: [{rule: "self.metadata.name != 'root'"}, {rule: "!has(self.status) || !has(self.status.count) || self.status.count != 3", message: not three}]
            properties:
              metadata: {type: object, properties: {name: {type: string, x-kubernetes-validations: [{rule: "self != 'named'"}]}}}
              status:
                type: object
                properties:
                  count: {type: integer, maximum: 100, x-kubernetes-validations: [{rule: self >= oldSelf}]}
                  phase: {type: string, enum: [A]}
                  inner: {type: object, required: [a], properties: {a: {type: string}}}
              spec:
                type: object
                properties:
                  small: &small {type: integer, maximum: 100, x-kubernetes-validations: [{rule: " self < 5 "}]}
                  fixed: {type: integer, x-kubernetes-validations: [{rule: self == oldSelf, message: " is immutable "}]}
                  never: {type: integer, x-kubernetes-validations: [{rule: "self != oldSelf || self == 2"}]}
                  grows: {type: integer, x-kubernetes-validations: [{rule: self > oldSelf.orValue(0) - 1, optionalOldSelf: true, messageExpression: "oldSelf.hasValue() ? 'shrinks' : 'negative'"}]}
                  list: {type: array, maxItems: 3, items: *small}
                  map: {type: object, maxProperties: 3, additionalProperties: *small}
                  atomic: {type: object, x-kubernetes-map-type: atomic, properties: {a: *small, b: {type: integer, maximum: 5}, c: {type: integer}}}
                  keyed:
                    type: array
                    maxItems: 3
                    x-kubernetes-list-type: map
                    x-kubernetes-list-map-keys: [k]
                    x-kubernetes-validations: [{rule: size(self) != 2}]
                    items: {type: object, required: [k], properties: {k: {type: string}, v: {type: integer, x-kubernetes-validations: [{rule: self < 5}, {rule: self >= oldSelf}]}}}
                  nullable: {type: string, nullable: true, x-kubernetes-validations: [{rule: "false"}]}
                  a-b.c: {type: string, x-kubernetes-validations: [{rule: "self == 'a'"}]}
                  a b: {type: number, x-kubernetes-validations: [{rule: self < 1.0}]}
                  reasons:
                    type: object
                    properties: {a: {type: object, properties: {b.c: {type: string}}}, m: {type: object, additionalProperties: {type: string}}}
                    x-kubernetes-validations:
                    - {rule: "false", reason: FieldValueRequired, fieldPath: ".a['b.c']"}
                    - {rule: "false", reason: FieldValueForbidden, fieldPath: ".m['key']"}
                    - {rule: "false", reason: FieldValueDuplicate, message: dropped}
                    - {rule: "false", reason: FieldValueInvalid}
                    - {rule: "self.a.b__dot__c == ''", message: needs a}
                  keys: {type: object, additionalProperties: {type: string}, x-kubernetes-validations: [{rule: "false", fieldPath: .key}]}
                  message: {type: string, maxLength: 20, x-kubernetes-validations: [{rule: "false", message: fallback, messageExpression: "self == 'fail' ? ['a'][1] : self"}]}
                  either: {x-kubernetes-int-or-string: true, x-kubernetes-validations: [{rule: self > 1}]}
                  time: {type: string, format: date-time, x-kubernetes-validations: [{rule: "self > timestamp('2020-01-01T00:00:00Z')"}]}
                  embedded: {type: object, x-kubernetes-embedded-resource: true, x-kubernetes-preserve-unknown-fields: true, x-kubernetes-validations: [{rule: "self.kind == 'Pod'"}]}
                  word: {type: string, pattern: '^[\p{L}\w-.]{1,63}$'}
- {name: a rule fails, use: create, wait: true, with: {small: 9}}
- {name: all rules hold, use: create, at: "", with: {metadata: {name: b}, spec: {small: 1, fixed: 1, never: 1, grows: 0, nullable: null, word: é-a, either: 2, time: "2021-01-01T00:00:00Z"}}}
- {name: root rule, use: create, at: /metadata, with: {name: root}}
- {name: rule on the name, use: create, at: /metadata, with: {name: named}}
- {name: in lists and maps, use: create, unordered: true, with: {list: [1, 9], map: {a.b: 9}, keyed: [{k: a, v: 9}], a-b.c: b, a b: 1.5}}
- {name: reasons and field paths, use: create, with: {reasons: {}}}
- {name: field path into a map, use: create, with: {keys: {}}}
- {name: message expression, use: create, with: {message: " custom "}}
- {name: blank message, use: create, with: {message: " "}}
- {name: multi-line message, use: create, with: {message: "a\nb"}}
- {name: failing message, use: create, with: {message: fail}}
- {name: no overload, use: create, with: {either: a}}
- {name: formatted string, use: create, with: {time: "2019-01-01T00:00:00Z"}}
- {name: embedded resource, use: create, with: {embedded: {apiVersion: v1, kind: Node, metadata: {name: a/b, namespace: A, labels: {a: "-"}}}}}
- {name: pattern, use: create, with: {word: "é,"}}
- {name: malformed metadata, use: create, at: /metadata, with: {ownerReferences: [{uid: 1}]}}
- {name: malformed embedded metadata, use: create, with: {embedded: {apiVersion: v1, kind: Pod, metadata: {labels: {a: 1}}}}}
- {name: optional old value on create, use: create, with: {grows: -1}}
- {name: schema error that does not block, use: create, with: {small: 101}}
- {name: wrong type blocks, use: create, with: {small: a}}
- {name: too many items block, use: create, with: {list: [9, 9, 9, 9]}}
- {name: missing name blocks, use: create, at: /metadata, with: {name: ""}}
- {name: transition rules are not ratcheted, use: update, unordered: true, with: {fixed: 2}}
- {name: unchanged values are ratcheted, use: update, unordered: true, with: {never: 2}}
- {name: changed value, use: update, unordered: true, with: {never: 2, small: 8}}
- {name: changed list without keys, use: update, unordered: true, with: {never: 2, list: [2, 9]}}
- {name: reordered keyed list, use: update, unordered: true, with: {never: 2, keyed: [{k: b, v: 1}, {k: a, v: 9}]}}
- {name: changed keyed list, use: update, unordered: true, with: {never: 2, keyed: [{k: c, v: 0}, {k: b, v: 0}, {k: a, v: 9}]}}
- {name: changed maps, use: update, unordered: true, with: {never: 2, map: {b: 1}, atomic: {c: 1}}}
- {name: optional old value on update, use: update, unordered: true, with: {never: 2, grows: 4}}
- {name: repair, use: update, patch: /apis/rules.example.com/v1/things/a, with: {never: 2, small: 1, list: [], keyed: [], map: {a: 1}, atomic: {a: 1}}}
- {name: status, use: status, with: {count: 5}}
- {name: status with root and transition rules, use: status, with: {count: 3}}
- {name: status breaks its schema, use: status, with: {count: 101}}
- {name: status error blocks, use: status, with: {inner: {}}}
- {name: status of a wrong type, use: status, at: "", with: {status: 1}}

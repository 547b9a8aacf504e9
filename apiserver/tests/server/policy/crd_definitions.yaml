# Validation of CRDs: rules, their cost, defaults, patterns and conversion.
templates:
  schema:
    post: /apis/apiextensions.k8s.io/v1/customresourcedefinitions?dryRun=All
    at: /spec/versions/0/schema/openAPIV3Schema/properties/spec
    body: &crd
      metadata: {name: things.definitions.example.com}
      spec:
        group: definitions.example.com
        scope: Cluster
        names: {plural: things, kind: Thing}
        versions:
        - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, properties: {spec: {}}}}}
  root: {post: &dry "/apis/apiextensions.k8s.io/v1/customresourcedefinitions?dryRun=All", at: /spec/versions/0/schema/openAPIV3Schema, body: *crd}
  spec: {post: *dry, at: /spec, body: *crd}
  change: {patch: /apis/apiextensions.k8s.io/v1/customresourcedefinitions/things.definitions.example.com, at: /spec, body: {spec: {}}}
steps:
- {name: valid rule, use: schema, with: {type: integer, x-kubernetes-validations: [{rule: self < 5}]}}
- {name: syntax error, use: schema, with: {type: integer, x-kubernetes-validations: [{rule: "self <"}]}}
- {name: type error, use: schema, with: {type: integer, x-kubernetes-validations: [{rule: "self < 'a'", message: m, reason: FieldValueForbidden, optionalOldSelf: false}]}}
- {name: unknown field, use: schema, with: {type: object, properties: {a: {type: string}}, x-kubernetes-validations: [{rule: has(self.b)}]}}
- {name: not a bool, use: schema, with: {type: integer, x-kubernetes-validations: [{rule: self + 1}]}}
- {name: dyn is not a bool, use: schema, with: {x-kubernetes-int-or-string: true, x-kubernetes-validations: [{rule: self}]}}
- {name: bad constant regexp, use: schema, with: {type: string, maxLength: 9, x-kubernetes-validations: [{rule: "self.find('(') == ''"}]}}
- name: blank and multi-line fields
  use: schema
  with:
    type: integer
    x-kubernetes-validations:
    - {rule: " "}
    - {rule: "true", message: " "}
    - {rule: "true", message: "a\nb"}
    - {rule: "true &&\ntrue"}
    - {rule: "true &&\ntrue", messageExpression: "'m'"}
    - {rule: "true", messageExpression: " "}
    - {rule: "true", reason: Because}
    - {rule: "true", fieldPath: " \n"}
    - {rule: "not compiled"}
- name: field paths
  use: schema
  with:
    type: object
    properties: {a: {type: object, properties: {b.c: {type: string}}}, m: {type: object, additionalProperties: {type: string}}, l: {type: array, items: {type: string}}}
    x-kubernetes-validations:
    - {rule: "true", fieldPath: ".a['b.c']"}
    - {rule: "true", fieldPath: ".m.any"}
    - {rule: "true", fieldPath: ".a.b"}
    - {rule: "true", fieldPath: "a"}
    - {rule: "true", fieldPath: ".l[0]"}
    - {rule: "true", fieldPath: ".m['a"}
    - {rule: "true", fieldPath: ".m['\\q']"}
    - {rule: "true", fieldPath: ".a."}
- name: message expressions
  use: schema
  with: {type: integer, x-kubernetes-validations: [{rule: "true", messageExpression: self}, {rule: "true", messageExpression: other}, {rule: other, messageExpression: other}]}
- {name: optionalOldSelf without oldSelf, use: schema, with: {type: integer, x-kubernetes-validations: [{rule: self > 0, optionalOldSelf: true}]}}
- {name: optionalOldSelf changes the type, use: schema, with: {type: integer, x-kubernetes-validations: [{rule: self > oldSelf, optionalOldSelf: true}]}}
- name: transition rule in a list without keys
  use: schema
  with: {type: array, maxItems: 3, items: {type: array, maxItems: 3, items: {type: integer, x-kubernetes-validations: [{rule: self == oldSelf}]}}}
- name: transition rule in a keyed list
  use: schema
  with:
    type: array
    x-kubernetes-list-type: map
    x-kubernetes-list-map-keys: [k]
    items: {type: object, required: [k], properties: {k: {type: integer}}, x-kubernetes-validations: [{rule: self.k == oldSelf.k}]}
- {name: rule without a type, use: schema, with: {x-kubernetes-preserve-unknown-fields: true, x-kubernetes-validations: [{rule: "true"}]}}
- {name: rule in allOf, use: schema, with: {type: integer, allOf: [{x-kubernetes-validations: [{rule: "true"}]}]}}
- {name: root sees only the name, use: root, with: {properties: {spec: {type: string}}, x-kubernetes-validations: [{rule: "self.metadata.name != self.kind"}, {rule: has(self.metadata.labels)}]}}
- name: schema errors suppress only the rules above them
  use: schema
  with:
    type: object
    x-kubernetes-validations: [{rule: outer}]
    properties: {a: {type: array, uniqueItems: true, items: {type: integer}}, b: {type: integer, x-kubernetes-validations: [{rule: sibling}]}}
- {name: cost slightly over, use: schema, with: {type: array, maxItems: 2100000, items: {type: integer}, x-kubernetes-validations: [{rule: "self.all(i, i > 0)"}]}}
- {name: cost far over, use: schema, with: {type: array, items: {type: string}, x-kubernetes-validations: [{rule: "self.all(a, self.all(b, a == b))"}]}}
- {name: cost by bounded cardinality, use: schema, with: {type: array, maxItems: 5000, items: {type: object, maxProperties: 5000, additionalProperties: {type: integer, x-kubernetes-validations: [{rule: self > 0}]}}}}
- {name: cost by unbounded cardinality, use: schema, with: {type: array, items: {type: string, maxLength: 20, x-kubernetes-validations: [{rule: "self.matches('^[a-z]+$')"}]}}}
- {name: cost of a message, use: schema, with: {type: array, items: {type: string}, x-kubernetes-validations: [{rule: "true", messageExpression: "self.map(a, a + a)[0]"}]}}
- name: total cost
  use: schema
  with:
    type: array
    maxItems: 1900000
    items: {type: integer}
    x-kubernetes-validations: [&r {rule: "self.all(i, i > 0)"}, *r, *r, *r, *r, *r, *r, *r, *r, *r, *r, *r]
- {name: default breaks a rule, use: schema, with: {type: integer, default: 9, x-kubernetes-validations: [{rule: self < 5}]}}
- {name: default breaks a transition rule, use: schema, with: {type: integer, default: 9, x-kubernetes-validations: [{rule: self > oldSelf}]}}
- {name: default breaks a rule on create, use: schema, with: {type: integer, default: 9, x-kubernetes-validations: [{rule: oldSelf.hasValue(), optionalOldSelf: true}]}}
- {name: default breaks a nested rule, use: schema, with: {type: object, default: {a: 9}, properties: {a: {type: integer, x-kubernetes-validations: [{rule: self < 5}]}}}}
- {name: default with a rule that does not compile, use: schema, with: {type: integer, default: 9, x-kubernetes-validations: [{rule: other}]}}
- {name: default breaks the schema, use: schema, with: {type: integer, default: 9, maximum: 3, x-kubernetes-validations: [{rule: self < 5}]}}
- {name: default of an embedded resource, use: schema, with: {type: object, x-kubernetes-embedded-resource: true, x-kubernetes-preserve-unknown-fields: true, default: {kind: A, metadata: {name: a/b}}}}
- name: default in embedded metadata
  use: schema
  with: {type: object, x-kubernetes-embedded-resource: true, properties: {metadata: {type: object, properties: {name: {type: string, default: a/b}}}}}
- {name: unrecognized format, use: schema, with: {type: integer, format: uint8}}
- {name: set of objects, use: schema, with: {type: array, x-kubernetes-list-type: set, items: {type: object, x-kubernetes-map-type: atomic}}}
- {name: properties only in anyOf, use: schema, with: {type: object, anyOf: [{properties: {a: {minimum: 1}}}]}}
- {name: root properties only in anyOf, use: root, with: {properties: {spec: {type: object}}, anyOf: [{properties: {a: {minimum: 1}, spec: {items: {minimum: 1}, properties: {b: {minimum: 1}}}}}]}}
- name: Go patterns
  use: schema
  with:
    type: string
    allOf: [{pattern: '^[\w-.]+$'}, {pattern: '^[\p{L}\p{N}]{1,253}$'}, {pattern: 'a{,2}\_\101(?P<a>b)(?<a>c)(?)[]a]\Q(\E^*'}, {pattern: '\p{Greek}\p{^Lu}\p{Any}\p{letter}(?ii-s:a)'}]
- name: malformed patterns
  use: schema
  with:
    type: string
    allOf: [{pattern: 'a(b'}, {pattern: 'a)b'}, {pattern: 'a[b'}, {pattern: '[z-a]'}, {pattern: '[a-\d]'}, {pattern: '[[:foo:]]'},
      {pattern: '\p{Foo}'}, {pattern: '\p{Alphabetic}'}, {pattern: '\p{L'}, {pattern: '\y'}, {pattern: '(a)\1'}, {pattern: '\Z'}, {pattern: '\u0041'},
      {pattern: '\xg1'}, {pattern: '\x{110000}'}, {pattern: 'a\'}, {pattern: '*a'}, {pattern: 'a|+?'}, {pattern: 'a**'}, {pattern: 'a++'},
      {pattern: 'a{2}{3}'}, {pattern: 'a{1001}'}, {pattern: 'a{3,2}'}, {pattern: '(a{100}){11}'}, {pattern: '(?=a)'}, {pattern: '(?!a)'},
      {pattern: '(?<=a)b'}, {pattern: '(?P<a-b>c)'}, {pattern: '(?x)a'}, {pattern: '(?i-)a'}, {pattern: '(?'}, {pattern: '[\b]'}, {pattern: '[]'}]
- {name: conversion without a webhook, use: spec, with: &plain {versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}], conversion: {strategy: Webhook}}}
- {name: conversion by a bad URL, use: spec, with: {<<: *plain, conversion: {strategy: Webhook, webhook: {clientConfig: {url: "http://127.0.0.1:1"}, conversionReviewVersions: [v2, v2]}}}}
- {name: conversion by a bad Service, use: spec, with: {<<: *plain, conversion: {strategy: Webhook, webhook: {clientConfig: {service: {name: a, path: b}}, conversionReviewVersions: [v1]}}}}
- {name: unknown conversion, use: spec, with: {<<: *plain, conversion: {strategy: Other, webhook: {conversionReviewVersions: [v1]}}}}
- name: selectable fields
  use: spec
  with:
    versions:
    - name: v1
      served: true
      storage: true
      selectableFields: [{jsonPath: .metadatas}, {jsonPath: .m.key}, {jsonPath: ".m['key']"}, {jsonPath: .m}, {jsonPath: m}, {jsonPath: .m.}, {jsonPath: .other}]
      schema: {openAPIV3Schema: {type: object, properties: {metadatas: {type: string}, m: {type: object, additionalProperties: {type: string}}}}}
- {name: create, use: spec, post: /apis/apiextensions.k8s.io/v1/customresourcedefinitions, with: {<<: *plain, conversion: {strategy: None}}}
- {name: established, post: "/apis/definitions.example.com/v1/things?dryRun=All", body: {apiVersion: definitions.example.com/v1, kind: Thing, metadata: {name: a}}, wait: true}
- {name: unparsable CA bundle, use: change, wait: true, patch: "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/things.definitions.example.com?dryRun=All", with: {conversion: {strategy: Webhook, webhook: {clientConfig: {url: "https://127.0.0.1:1", caBundle: Cg==}, conversionReviewVersions: [v1]}}}}
- name: rule in one of two versions
  use: change
  with:
    versions:
    - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}
    - {name: v2, served: true, storage: false, schema: {openAPIV3Schema: {type: object, x-kubernetes-validations: [{rule: other}]}}}
- {name: bad accepted names, patch: /apis/apiextensions.k8s.io/v1/customresourcedefinitions/things.definitions.example.com/status, body: {status: {acceptedNames: {plural: A}}}}
- {name: bad metadata, use: spec, at: "", with: {metadata: {name: A, generateName: a, labels: {a: "-"}}, spec: {<<: *plain, conversion: null}}}
- name: two storage versions
  use: spec
  with:
    versions:
    - name: v1
      storage: true
      subresources: {status: {}, scale: {specReplicasPath: .spec.a, statusReplicasPath: .status.a}}
      additionalPrinterColumns: [{name: a, type: string, jsonPath: .a}]
      selectableFields: [{jsonPath: .m.a}]
      schema: {openAPIV3Schema: {type: object, externalDocs: {url: a}, properties: {l: {type: array, items: {type: number, maximum: 2}}, m: {type: object, additionalProperties: {type: string}}}}}
    - {name: v2, storage: true, subresources: {status: {}}, schema: {openAPIV3Schema: {type: object, minProperties: 1}}}
- {name: no storage version, use: spec, with: {versions: [{name: v1, schema: {openAPIV3Schema: {type: object}}}]}}

# Objects that both servers get at start, and that no episode changes.
- apiVersion: scheduling.k8s.io/v1
  kind: PriorityClass
  metadata: {name: high}
  value: 1000
  preemptionPolicy: Never
- apiVersion: node.k8s.io/v1
  kind: RuntimeClass
  metadata: {name: gvisor}
  handler: runsc
  overhead: {podFixed: {cpu: 100m, memory: 10Mi}}
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: widgets.apidiff.test}
  spec:
    group: apidiff.test
    scope: Namespaced
    names: {plural: widgets, kind: Widget, shortNames: [wd], categories: [all]}
    versions:
      - name: v1
        served: true
        storage: true
        subresources: &subresources
          status: {}
          scale: {specReplicasPath: .spec.replicas, statusReplicasPath: .status.replicas, labelSelectorPath: .status.selector}
        selectableFields: [{jsonPath: .spec.color}, {jsonPath: .spec.replicas}, {jsonPath: .spec.paused}]
        additionalPrinterColumns:
          - {name: Color, type: string, jsonPath: .spec.color, description: The color.}
          - {name: Replicas, type: integer, format: int32, jsonPath: .spec.replicas}
          - {name: Ratio, type: number, jsonPath: .spec.ratio, priority: 1}
          - {name: Paused, type: boolean, jsonPath: .spec.paused}
          - {name: Ports, type: string, jsonPath: ".spec.ports[*].port"}
          - {name: Tags, type: string, jsonPath: .spec.tags}
          - {name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status'}
          - {name: Since, type: date, jsonPath: .spec.since}
        schema: &schema
          openAPIV3Schema:
            type: object
            properties:
              spec:
                type: object
                required: [color]
                properties:
                  color: {type: string, enum: [red, green, blue]}
                  replicas: {type: integer, format: int32, default: 1, minimum: 0, maximum: 100}
                  ratio: {type: number, minimum: 0, exclusiveMinimum: true}
                  paused: {type: boolean}
                  since: {type: string, format: date-time}
                  owner: {type: string, nullable: true, pattern: "^[a-z]+$", maxLength: 10}
                  size: {x-kubernetes-int-or-string: true}
                  tags: {type: array, maxItems: 3, x-kubernetes-list-type: set, items: {type: string, minLength: 1}}
                  args: {type: array, items: {type: string}}
                  limits: {type: object, maxProperties: 3, additionalProperties: {type: integer}}
                  selector: {type: object, x-kubernetes-map-type: atomic, additionalProperties: {type: string}}
                  extra: {type: object, x-kubernetes-preserve-unknown-fields: true}
                  template: {type: object, x-kubernetes-embedded-resource: true, x-kubernetes-preserve-unknown-fields: true}
                  ports:
                    type: array
                    x-kubernetes-list-type: map
                    x-kubernetes-list-map-keys: [port, protocol]
                    items:
                      type: object
                      required: [port]
                      properties: {port: {type: integer}, protocol: {type: string, default: TCP}, name: {type: string}}
              status:
                type: object
                properties:
                  replicas: {type: integer}
                  selector: {type: string}
                  conditions: {type: array, items: {type: object, properties: {type: {type: string}, status: {type: string}}}}
      - {name: v1beta1, served: true, storage: false, deprecated: true, subresources: *subresources, schema: *schema}
      - {name: v1alpha1, served: false, storage: false, schema: {openAPIV3Schema: {type: object}}}
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: gadgets.apidiff.test}
  spec:
    group: apidiff.test
    scope: Cluster
    names: {plural: gadgets, kind: Gadget}
    versions:
      - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}

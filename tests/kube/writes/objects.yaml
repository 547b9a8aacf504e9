# One valid object of every stored kind, named "sample" unless the kind restricts names. Where a kind allows it, the
# object uses spellings that storage does not keep: empty lists, embedded apiVersion and kind, unusual quantities.
apiVersion: v1
kind: ConfigMap
immutable: true
data: {a: ""}
binaryData: {b: ""}
---
apiVersion: v1
kind: Endpoints
subsets: [{addresses: [{ip: 192.0.2.7}], notReadyAddresses: [], ports: [{port: 80}]}]
---
apiVersion: v1
kind: Event
involvedObject: {kind: Pod, name: sample, namespace: writes}
reason: Tested
firstTimestamp: "2026-01-02T04:04:05.5+01:00"
---
apiVersion: v1
kind: LimitRange
spec: {limits: [{type: Container, default: {cpu: 0.5}}]}
---
apiVersion: v1
kind: Namespace
---
apiVersion: v1
kind: Node
spec: {podCIDR: 10.244.9.0/24}
---
apiVersion: v1
kind: PersistentVolumeClaim
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1.5Gi}}, selector: {matchLabels: {}}}
---
apiVersion: v1
kind: PersistentVolume
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1024Mi}
  local: {path: /srv/sample}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchFields: [], matchExpressions: [{key: a, operator: Exists, values: []}]}]}}
---
apiVersion: v1
kind: Pod
spec:
  containers: [{name: c, image: "example.test/none:1", args: [], resources: {limits: {cpu: 0.5, memory: 0.5Gi}}}]
  volumes: [{name: p, projected: {sources: []}}, {name: e, emptyDir: {sizeLimit: 0.5Ki}}]
---
apiVersion: v1
kind: PodTemplate
template: {spec: {containers: [{name: c, image: "example.test/none:1"}]}}
---
apiVersion: v1
kind: ReplicationController
spec:
  template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: "example.test/none:1"}]}}
---
apiVersion: v1
kind: ResourceQuota
spec: {hard: {pods: 1000, services: 1e3, services.nodeports: 1000, configmaps: 1000}, scopes: []}
---
apiVersion: v1
kind: Secret
immutable: true
data: {a: ""}
stringData: {b: text}
---
apiVersion: v1
kind: ServiceAccount
secrets: []
---
apiVersion: v1
kind: Service
spec: {type: LoadBalancer, externalTrafficPolicy: Local, selector: {a: b}, ports: [{name: a, port: 80}], externalIPs: []}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
spec:
  reinvocationPolicy: Never
  matchConstraints: {resourceRules: [{apiGroups: [none.test], apiVersions: [v1], operations: [CREATE], resources: [none]}]}
  mutations: [{patchType: ApplyConfiguration, applyConfiguration: {expression: "Object{}"}}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
spec: {policyName: sample}
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
webhooks:
  - {name: a.example.test, sideEffects: None, admissionReviewVersions: [v1], rules: [], clientConfig: {service: {namespace: writes, name: none}}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
spec:
  matchConstraints: {resourceRules: [{apiGroups: [none.test], apiVersions: [v1], operations: [CREATE], resources: [none]}]}
  validations: [{expression: "true"}]
  variables: []
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
spec: {policyName: sample, validationActions: [Deny]}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
webhooks:
  - {name: a.example.test, sideEffects: None, admissionReviewVersions: [v1], rules: [], clientConfig: {service: {namespace: writes, name: none}}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: notes.example.test}
spec:
  group: example.test
  scope: Namespaced
  names: {plural: notes, kind: Note, shortNames: []}
  versions:
    - name: v1
      served: true
      storage: true
      subresources: {status: {}, scale: {specReplicasPath: .spec.replicas, statusReplicasPath: .status.replicas}}
      schema:
        openAPIV3Schema:
          type: object
          required: []
          properties:
            spec:
              type: object
              x-kubernetes-preserve-unknown-fields: true
              properties: {replicas: {type: integer, default: 1, maximum: 10.0}}
            status: {type: object, x-kubernetes-preserve-unknown-fields: true}
---
apiVersion: example.test/v1
kind: Note
spec: {empty: [], ratio: 0.5, whole: 2.0}
---
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata: {name: v1.local.example.test}
spec: {group: local.example.test, version: v1, groupPriorityMinimum: 100, versionPriority: 100}
---
apiVersion: apps/v1
kind: ControllerRevision
revision: 1
data: {b: [], a: 1}
---
apiVersion: apps/v1
kind: DaemonSet
spec:
  selector: {matchLabels: {a: b}, matchExpressions: []}
  template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: "example.test/none:1"}], volumes: [{name: p, projected: {sources: []}}]}}
---
apiVersion: apps/v1
kind: Deployment
spec:
  selector: {matchLabels: {a: b}}
  template:
    metadata: {labels: {a: b}, annotations: {}, creationTimestamp: null}
    spec:
      containers: [{name: c, image: "example.test/none:1", env: [], resources: {limits: {memory: 1Gi}}}]
      volumes: [{name: p, projected: {sources: []}}]
---
apiVersion: apps/v1
kind: ReplicaSet
spec:
  selector: {matchLabels: {a: b}}
  template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: "example.test/none:1"}]}}
---
apiVersion: apps/v1
kind: StatefulSet
spec:
  selector: {matchLabels: {a: b}}
  template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: "example.test/none:1"}]}}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: typed}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
    - metadata: {name: untyped, labels: {}}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: autoscaling/v1
kind: HorizontalPodAutoscaler
metadata: {name: sample-v1}
spec: {maxReplicas: 3, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: sample}}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
spec: {maxReplicas: 3, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: sample}, metrics: [], behavior: {}}
---
apiVersion: batch/v1
kind: CronJob
spec:
  schedule: "0 0 1 1 *"
  jobTemplate: {spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: "example.test/none:1"}]}}}}
---
apiVersion: batch/v1
kind: Job
spec:
  manualSelector: true
  selector: {matchLabels: {a: b}}
  podFailurePolicy: {rules: []}
  template:
    metadata: {labels: {a: b}}
    spec:
      restartPolicy: Never
      containers: [{name: c, image: "example.test/none:1", resources: {limits: {memory: 1Gi}}}]
      volumes: [{name: p, projected: {sources: []}}]
---
apiVersion: certificates.k8s.io/v1
kind: CertificateSigningRequest
spec:
  signerName: example.test/signer
  usages: [client auth]
  request: LS0tLS1CRUdJTiBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0KTUlITE1ITUNBUUF3RVRFUE1BMEdBMVVFQXd3R2MyRnRjR3hsTUZrd0V3WUhLb1pJemowQ0FRWUlLb1pJemowRApBUWNEUWdBRUwzQXQxYXdNU2NmaFFjUnpFNldSUjRiU05Hck1sb0RBOXk0bEw5RmpNNnpUaTlUUWtxczRYVFNkCmZTY1lIYVRwSFowY3ZPR2ticnh0Q2ZXS3RTUW9yYUFBTUFvR0NDcUdTTTQ5QkFNQ0EwZ0FNRVVDSUdieVYvbVcKM3p6R0xSS1Jic2dYSXQ2TmdiZjJLQmxTMHBBZVJKVFFLZExsQWlFQTJVMEl3L0x1dncvOVg3RjdtcExlcWtBdwpaL3RhenE1Kzd4NUtmM2NMSi9NPQotLS0tLUVORCBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0K
---
apiVersion: certificates.k8s.io/v1
kind: ClusterTrustBundle
spec:
  trustBundle: |
    -----BEGIN CERTIFICATE-----
    MIIBeTCCAR+gAwIBAgIUdxuyzGcbozTB1vlQoIdMhUYTrDkwCgYIKoZIzj0EAwIw
    ETEPMA0GA1UEAwwGc2FtcGxlMCAXDTI2MTIyNjE2MTMxNFoYDzIxMjYxMjAyMTYx
    MzE0WjARMQ8wDQYDVQQDDAZzYW1wbGUwWTATBgcqhkjOPQIBBggqhkjOPQMBBwNC
    AAQJGvj0gEcGwZ7dM30b4sWm7SZosbCYNOi/KCD9MBMLSb6Gw3cadw9D2t+tyAm0
    JvvGZEnk/pQJpbC1rnVPDGGao1MwUTAdBgNVHQ4EFgQUAJcHZ8+S7b8nkOnk3Z2i
    hGKWIFAwHwYDVR0jBBgwFoAUAJcHZ8+S7b8nkOnk3Z2ihGKWIFAwDwYDVR0TAQH/
    BAUwAwEB/zAKBggqhkjOPQQDAgNIADBFAiADdH3kGEs91AOB5T5J2WTClkfxDY8S
    ta2FqnRLCvaPfgIhAP5Tmj/GhZ3HfVyEMNWsEAGY98Mr/8WeX3pbRMQSly4Y
    -----END CERTIFICATE-----
---
apiVersion: certificates.k8s.io/v1
kind: PodCertificateRequest
spec: {signerName: example.test/signer, podName: sample, podUID: a, serviceAccountName: default, serviceAccountUID: b, nodeName: sample, nodeUID: c,
  stubPKCS10Request: MH8wMwIBADAAMCowBQYDK2VwAyEAiojj3XQJ8ZX9UtstPLpdcspnCb8dlBIb83SIAbQPb1ygADAFBgMrZXADQQDcKJulFGTHGoQSsC+ZWsM50yNV89YZa00mvgXdcTdjgbAHEs0W4P2szz4ZQHmtPtoRNG/TCFEfR0JbQIc3YR4L}
---
apiVersion: coordination.k8s.io/v1
kind: Lease
spec: {holderIdentity: a, renewTime: "2026-01-02T04:04:05.000006+01:00"}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
addressType: IPv4
endpoints: []
ports: []
---
apiVersion: events.k8s.io/v1
kind: Event
metadata: {name: sample-v1}
regarding: {kind: Pod, name: sample, namespace: writes}
eventTime: "2026-01-02T03:04:05.000006Z"
type: Normal
reason: Tested
action: Test
reportingController: example.test/tests
reportingInstance: one
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
spec: {priorityLevelConfiguration: {name: sample}, rules: []}
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: PriorityLevelConfiguration
spec: {type: Limited, limited: {limitResponse: {type: Reject}}}
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
spec: {controller: example.test/ingress}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
spec: {defaultBackend: {service: {name: sample, port: {number: 80}}}, rules: []}
---
apiVersion: networking.k8s.io/v1
kind: IPAddress
metadata: {name: 192.0.2.8}
spec: {parentRef: {group: example.test, resource: notes, name: sample}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
spec: {podSelector: {}, ingress: [{from: []}]}
---
apiVersion: networking.k8s.io/v1
kind: ServiceCIDR
spec: {cidrs: [198.51.100.0/24]}
---
apiVersion: node.k8s.io/v1
kind: RuntimeClass
handler: sample
overhead: {podFixed: {cpu: 0.25}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
spec: {minAvailable: 1, selector: {matchLabels: {guarded: "yes"}}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
roleRef: {kind: ClusterRole, name: sample, apiGroup: rbac.authorization.k8s.io}
subjects: []
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
rules: []
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
roleRef: {kind: Role, name: sample}
subjects: [{kind: User, name: nobody}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
rules: []
---
apiVersion: resource.k8s.io/v1
kind: DeviceClass
spec: {selectors: []}
---
apiVersion: resource.k8s.io/v1
kind: DeviceTaintRule
spec: {taint: {key: example.test/taint, effect: NoSchedule, timeAdded: "2026-01-02T03:04:05Z"}}
---
apiVersion: resource.k8s.io/v1
kind: ResourceClaim
spec: {devices: {requests: []}}
---
apiVersion: resource.k8s.io/v1
kind: ResourceClaimTemplate
spec: {spec: {devices: {requests: [{name: a, exactly: {deviceClassName: sample}}]}}}
---
apiVersion: resource.k8s.io/v1
kind: ResourceSlice
spec: {driver: example.test, allNodes: true, pool: {name: a, generation: 1, resourceSliceCount: 1}, devices: []}
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
value: 7
---
apiVersion: storage.k8s.io/v1
kind: CSIDriver
spec: {volumeLifecycleModes: []}
---
apiVersion: storage.k8s.io/v1
kind: CSINode
spec: {drivers: [{name: example.test, nodeID: a, topologyKeys: []}]}
---
apiVersion: storage.k8s.io/v1
kind: CSIStorageCapacity
storageClassName: sample
capacity: 1024Mi
nodeTopology: {matchLabels: {}}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
provisioner: example.test/none
parameters: {}
---
apiVersion: storage.k8s.io/v1
kind: VolumeAttachment
spec: {attacher: example.test, nodeName: sample, source: {persistentVolumeName: sample}}
---
apiVersion: storage.k8s.io/v1
kind: VolumeAttributesClass
driverName: example.test
parameters: {a: b}
---
apiVersion: storagemigration.k8s.io/v1
kind: StorageVersionMigration
spec: {resource: {group: example.test, resource: notes}}

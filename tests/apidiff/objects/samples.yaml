# Valid objects, in addition to those of other suites (src/target.rs). `$name` is the object's unique name, `$namespace` the
# episode's namespace, and `$address` a unique IP address. Times are in 2001, so that they are not masked.
- apiVersion: apidiff.test/v1
  kind: Widget
  spec: {color: red}
- apiVersion: apidiff.test/v1
  kind: Widget
  spec: &widget
    color: green
    replicas: 3
    ratio: 0.5
    paused: true
    since: "2001-02-03T04:05:06Z"
    owner: me
    size: 50%
    tags: [a, b]
    args: [a, a]
    limits: {cpu: 1}
    selector: {app: a}
    extra: {any: [1, {b: null}], whole: 2}
    template: {apiVersion: v1, kind: ConfigMap, metadata: {name: a, labels: {a: b}}, data: {a: b}}
    ports: [{port: 80, name: http}, {port: 53, protocol: UDP}]
  status: {replicas: 2, selector: app=a, conditions: [{type: Ready, status: "True"}]}
- {apiVersion: apidiff.test/v1beta1, kind: Widget, spec: *widget, status: {replicas: 1}}
- {apiVersion: apidiff.test/v1, kind: Gadget, spec: {list: [1, a, {b: true}], ratio: 0.25, map: {a: {b: c}}}, status: {phase: a}, top: 1}
- {apiVersion: v1, kind: Binding, target: {apiVersion: v1, kind: Node, name: node}}
- {apiVersion: v1, kind: ComponentStatus}
- apiVersion: v1
  kind: ConfigMap
  metadata:
    annotations: {example.com/note: text}
    ownerReferences: [{apiVersion: v1, kind: Pod, name: a, uid: u, controller: true, blockOwnerDeletion: true}]
  data: {a: b, file.txt: "one\ntwo\n", html: "<a>&"}
  binaryData: {bin: AAEC}
- {apiVersion: v1, kind: Secret, type: Opaque, data: {a: Yg==}, stringData: {c: d}}
- {apiVersion: v1, kind: Secret, type: kubernetes.io/basic-auth, stringData: {username: a, password: b}}
- {apiVersion: v1, kind: Secret, type: kubernetes.io/tls, stringData: {tls.crt: a, tls.key: b}}
- {apiVersion: v1, kind: Secret, type: kubernetes.io/dockerconfigjson, stringData: {.dockerconfigjson: "{}"}}
- {apiVersion: v1, kind: ServiceAccount, secrets: [{name: a}], imagePullSecrets: [{name: b}], automountServiceAccountToken: false}
- apiVersion: v1
  kind: Endpoints
  subsets:
    - addresses: [{ip: 192.0.2.2, hostname: a, nodeName: node, targetRef: {kind: Pod, name: a}}, {ip: 192.0.2.1}]
      notReadyAddresses: [{ip: 192.0.2.3}]
      ports: [{name: b, port: 80, appProtocol: http}, {name: a, port: 53, protocol: UDP}]
- apiVersion: v1
  kind: Event
  involvedObject: {apiVersion: v1, kind: Pod, name: a, namespace: $namespace, fieldPath: "spec.containers{a}", uid: u}
  source: {component: kubelet, host: node}
  type: Warning
  reason: Failed
  message: " a message "
  count: 3
  firstTimestamp: "2001-02-03T04:05:06Z"
  lastTimestamp: "2001-02-03T05:05:06Z"
- apiVersion: events.k8s.io/v1
  kind: Event
  regarding: {kind: Pod, name: a, namespace: $namespace}
  related: {kind: Node, name: node}
  eventTime: "2001-02-03T04:05:06.000007Z"
  series: {count: 2, lastObservedTime: "2001-02-03T05:05:06.000007Z"}
  type: Warning
  reason: Failed
  note: a note
  action: Pull
  reportingController: example.com/a
  reportingInstance: a
- apiVersion: v1
  kind: Namespace
  metadata: {labels: {pod-security.kubernetes.io/warn: baseline}}
  spec: {finalizers: [example.com/a]}
  status: {phase: Active, conditions: [{type: NamespaceContentRemaining, status: "False", reason: A}]}
- apiVersion: v1
  kind: Node
  metadata: {labels: {node-role.kubernetes.io/worker: ""}}
  spec:
    podCIDRs: [10.244.1.0/24, "fd00:1::/64"]
    providerID: a://b
    unschedulable: true
    taints: [{key: a, value: b, effect: NoSchedule}, {key: b, effect: NoExecute, timeAdded: "2001-02-03T04:05:06Z"}]
  status:
    capacity: {cpu: "4", memory: 8Gi, pods: "110", example.com/gpu: "1"}
    conditions: [{type: Ready, status: "True", reason: KubeletReady, lastHeartbeatTime: "2001-02-03T04:05:06Z"}]
    addresses: [{type: InternalIP, address: 192.0.2.4}, {type: ExternalIP, address: 192.0.2.5}]
    daemonEndpoints: {kubeletEndpoint: {Port: 10250}}
    nodeInfo: {kubeletVersion: v1.37.0, osImage: Debian, kernelVersion: "6.1", architecture: amd64, containerRuntimeVersion: a://1}
    images: [{names: [a], sizeBytes: 1}]
- apiVersion: v1
  kind: Service
  spec: {selector: {app: a}, ports: [{name: http, port: 80, targetPort: http, appProtocol: http}, {name: dns, port: 53, protocol: UDP}]}
- {apiVersion: v1, kind: Service, spec: {clusterIP: None, selector: {app: a}, publishNotReadyAddresses: true}}
- {apiVersion: v1, kind: Service, spec: {type: ExternalName, externalName: a.example.test}}
- apiVersion: v1
  kind: Service
  spec:
    type: NodePort
    ports: [{port: 80, targetPort: 8080}]
    externalIPs: [192.0.2.6]
    sessionAffinity: ClientIP
    sessionAffinityConfig: {clientIP: {timeoutSeconds: 60}}
    ipFamilyPolicy: PreferDualStack
    ipFamilies: [IPv4]
    internalTrafficPolicy: Local
    trafficDistribution: PreferSameZone
- apiVersion: v1
  kind: Service
  spec: {type: LoadBalancer, ports: [{port: 443}], allocateLoadBalancerNodePorts: false, loadBalancerClass: example.com/a, loadBalancerSourceRanges: [192.0.2.0/24]}
  status:
    loadBalancer: {ingress: [{ip: 192.0.2.7, ipMode: VIP, ports: [{port: 443, protocol: TCP}]}, {hostname: a.example.test}]}
    conditions: &conditions [{type: Ready, status: "True", reason: Done, message: a, lastTransitionTime: "2001-02-03T04:05:06Z"}]
- apiVersion: v1
  kind: PersistentVolume
  spec: {accessModes: [ReadWriteMany], capacity: {storage: 1Gi}, nfs: {server: a, path: /a}, claimRef: {namespace: a, name: b}}
  status: {phase: Bound, reason: a}
- apiVersion: v1
  kind: Pod
  spec: {nodeName: node, containers: [{name: a, image: "a:1", resources: {requests: {cpu: 100m}, limits: {memory: 64Mi}}}]}
  status:
    phase: Running
    conditions: [{type: Ready, status: "False"}]
    containerStatuses:
      - {name: a, image: a, imageID: a, ready: false, restartCount: 2, state: {waiting: {reason: CrashLoopBackOff}}, lastState: {terminated: {exitCode: 1, finishedAt: "2001-02-03T04:05:06Z"}}}
- apiVersion: apps/v1
  kind: Deployment
  spec:
    selector: &selector {matchLabels: {app: a}}
    template: &template {metadata: {labels: {app: a}}, spec: {containers: [{name: a, image: "a:1"}]}}
    strategy: {type: Recreate}
    paused: true
  status: {observedGeneration: 1, replicas: 3, updatedReplicas: 2, readyReplicas: 2, availableReplicas: 1, conditions: [{type: Available, status: "True"}]}
- {apiVersion: apps/v1, kind: ReplicaSet, spec: {replicas: 2, selector: *selector, template: *template}, status: {replicas: 2, readyReplicas: 1, fullyLabeledReplicas: 2}}
- {apiVersion: apps/v1, kind: StatefulSet, spec: {serviceName: a, selector: *selector, template: *template}, status: {replicas: 2, readyReplicas: 1, currentRevision: a, collisionCount: 1}}
- {apiVersion: apps/v1, kind: DaemonSet, spec: {selector: *selector, template: *template}, status: {currentNumberScheduled: 2, desiredNumberScheduled: 3, numberMisscheduled: 0, numberReady: 1}}
- {apiVersion: apps/v1, kind: ControllerRevision, metadata: {ownerReferences: [{apiVersion: apps/v1, kind: DaemonSet, name: a, uid: u, controller: true}]}, revision: 2, data: {spec: {a: b}}}
- apiVersion: batch/v1
  kind: Job
  spec: &job {template: {spec: {restartPolicy: OnFailure, containers: [{name: a, image: "a:1"}]}}}
  status: {active: 1, ready: 1, succeeded: 1, startTime: "2001-02-03T04:05:06Z", uncountedTerminatedPods: {succeeded: [u]}}
- apiVersion: batch/v1
  kind: CronJob
  spec: {schedule: "@daily", suspend: true, jobTemplate: {spec: *job}}
  status: {active: [{kind: Job, name: a}], lastScheduleTime: "2001-02-03T04:05:06Z"}
- apiVersion: autoscaling/v1
  kind: HorizontalPodAutoscaler
  spec: {minReplicas: 2, maxReplicas: 5, targetCPUUtilizationPercentage: 60, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: a}}
  status: {currentReplicas: 2, desiredReplicas: 3, currentCPUUtilizationPercentage: 70}
- apiVersion: policy/v1
  kind: PodDisruptionBudget
  spec: {maxUnavailable: 25%, selector: *selector, unhealthyPodEvictionPolicy: AlwaysAllow}
  status: {currentHealthy: 2, desiredHealthy: 1, disruptionsAllowed: 1, expectedPods: 2, conditions: *conditions}
- apiVersion: coordination.k8s.io/v1
  kind: Lease
  spec: {holderIdentity: a, leaseDurationSeconds: 15, leaseTransitions: 1, acquireTime: "2001-02-03T04:05:06.000007Z"}
- apiVersion: discovery.k8s.io/v1
  kind: EndpointSlice
  addressType: IPv4
  ports: [{name: http, port: 80, appProtocol: http}, {name: dns, protocol: UDP}]
  endpoints:
    - {addresses: [192.0.2.1], conditions: {ready: true}, hostname: a, nodeName: node, zone: a, hints: {forZones: [{name: a}]}}
    - {addresses: [192.0.2.2, 192.0.2.3, 192.0.2.4], deprecatedTopology: {a: b}}
- {apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: FQDN, endpoints: [{addresses: [a.example.test]}]}
- apiVersion: networking.k8s.io/v1
  kind: Ingress
  spec:
    ingressClassName: a
    tls: [{hosts: [a.example.test], secretName: a}]
    rules:
      - {host: a.example.test, http: {paths: [{path: /a, pathType: Prefix, backend: {service: {name: a, port: {name: http}}}}]}}
      - {host: "*.example.test", http: {paths: [{pathType: ImplementationSpecific, backend: {resource: {apiGroup: example.com, kind: A, name: a}}}]}}
  status: {loadBalancer: {ingress: [{ip: 192.0.2.7}, {hostname: a.example.test}]}}
- apiVersion: networking.k8s.io/v1
  kind: IngressClass
  spec: {controller: example.com/a, parameters: {apiGroup: example.com, kind: A, name: a, scope: Namespace, namespace: a}}
- apiVersion: networking.k8s.io/v1
  kind: NetworkPolicy
  spec:
    podSelector: *selector
    policyTypes: [Ingress, Egress]
    ingress: [{from: [{namespaceSelector: *selector, podSelector: {}}], ports: [{port: http}]}]
    egress: [{to: [{ipBlock: {cidr: 192.0.2.0/24, except: [192.0.2.0/28]}}], ports: [{protocol: UDP, port: 53, endPort: 60}]}]
- {apiVersion: networking.k8s.io/v1, kind: IPAddress, metadata: {name: $address}, spec: {parentRef: {group: example.com, resource: things, namespace: a, name: a}}}
- {apiVersion: networking.k8s.io/v1, kind: ServiceCIDR, spec: {cidrs: ["2001:db8:1::/112"]}, status: {conditions: *conditions}}
- apiVersion: node.k8s.io/v1
  kind: RuntimeClass
  handler: a
  scheduling: {nodeSelector: {a: b}, tolerations: [{key: a, operator: Exists, effect: NoSchedule}]}
- {apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, value: -5, description: a, preemptionPolicy: Never}
- apiVersion: rbac.authorization.k8s.io/v1
  kind: Role
  rules: [{apiGroups: [""], resources: [pods, pods/log], resourceNames: [a], verbs: [get, list]}]
- apiVersion: rbac.authorization.k8s.io/v1
  kind: ClusterRole
  rules: [{apiGroups: [apps], resources: ["*"], verbs: ["*"]}, {nonResourceURLs: [/a], verbs: [get]}]
- {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, aggregationRule: {clusterRoleSelectors: [{matchLabels: {none: none}}]}}
- apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  roleRef: &role {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}
  subjects: &subjects [{kind: User, name: bound}, {kind: Group, name: bound}, {kind: ServiceAccount, name: bound, namespace: a}]
- {apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, roleRef: *role, subjects: *subjects}
- {apiVersion: authentication.k8s.io/v1, kind: SelfSubjectReview}
- {apiVersion: authentication.k8s.io/v1, kind: TokenReview, spec: {token: guest-token}}
- {apiVersion: authentication.k8s.io/v1, kind: TokenReview, spec: {token: wrong, audiences: [a]}}
- apiVersion: authorization.k8s.io/v1
  kind: SubjectAccessReview
  spec:
    user: system:kube-scheduler
    uid: u
    extra: {a: [b]}
    resourceAttributes: {verb: list, resource: pods, version: v1, labelSelector: {rawSelector: a=b}, fieldSelector: {requirements: [{key: a, operator: In, values: [b]}]}}
- {apiVersion: authorization.k8s.io/v1, kind: SubjectAccessReview, spec: {groups: [system:monitoring], nonResourceAttributes: {verb: get, path: /metrics}}}
- {apiVersion: authorization.k8s.io/v1, kind: LocalSubjectAccessReview, spec: {user: guest, resourceAttributes: {namespace: $namespace, verb: get, resource: pods}}}
- {apiVersion: authorization.k8s.io/v1, kind: SelfSubjectAccessReview, spec: {resourceAttributes: {verb: get, group: apps, resource: deployments, subresource: scale}}}
- {apiVersion: authorization.k8s.io/v1, kind: SelfSubjectRulesReview, spec: {namespace: default}}
- apiVersion: admissionregistration.k8s.io/v1
  kind: ValidatingWebhookConfiguration
  webhooks:
    - &webhook
      name: a.example.test
      admissionReviewVersions: [v1, v1beta1]
      sideEffects: NoneOnDryRun
      failurePolicy: Ignore
      matchPolicy: Exact
      timeoutSeconds: 5
      clientConfig: {service: {namespace: none, name: none, path: /a, port: 8443}}
      rules: &rules [{apiGroups: [none.test], apiVersions: ["*"], operations: [CREATE, UPDATE], resources: [nones, nones/status], scope: Namespaced}]
      namespaceSelector: *selector
      objectSelector: {matchExpressions: [{key: a, operator: Exists}]}
      matchConditions: [{name: a, expression: "object.metadata.name == 'a'"}]
- {apiVersion: admissionregistration.k8s.io/v1, kind: MutatingWebhookConfiguration, webhooks: [{<<: *webhook, reinvocationPolicy: IfNeeded}]}
- apiVersion: admissionregistration.k8s.io/v1
  kind: ValidatingAdmissionPolicy
  spec:
    failurePolicy: Ignore
    paramKind: {apiVersion: v1, kind: ConfigMap}
    matchConstraints: {resourceRules: *rules, objectSelector: *selector}
    variables: [{name: a, expression: "1"}]
    validations: [{expression: variables.a > 0, message: a, messageExpression: "'a'", reason: Invalid}]
    auditAnnotations: [{key: a, valueExpression: "'a'"}]
  status: {observedGeneration: 1, typeChecking: {expressionWarnings: [{fieldRef: "spec.validations[0].expression", warning: a}]}, conditions: *conditions}
- apiVersion: admissionregistration.k8s.io/v1
  kind: ValidatingAdmissionPolicyBinding
  spec: {policyName: none, validationActions: [Warn, Audit], paramRef: &param {name: a, parameterNotFoundAction: Allow}, matchResources: {excludeResourceRules: *rules}}
- apiVersion: admissionregistration.k8s.io/v1
  kind: MutatingAdmissionPolicy
  spec:
    reinvocationPolicy: IfNeeded
    matchConstraints: {resourceRules: *rules}
    mutations: [{patchType: JSONPatch, jsonPatch: {expression: "[JSONPatch{op: 'remove', path: '/a'}]"}}]
- {apiVersion: admissionregistration.k8s.io/v1, kind: MutatingAdmissionPolicyBinding, spec: {policyName: none, paramRef: *param}}
- apiVersion: apiextensions.k8s.io/v1
  kind: CustomResourceDefinition
  metadata: {name: things.$name.example.test}
  spec:
    group: $name.example.test
    scope: Namespaced
    names: {plural: things, kind: Thing}
    versions:
      - name: v1
        served: true
        storage: true
        subresources: {status: {}}
        additionalPrinterColumns: [{name: A, type: string, jsonPath: .spec.a}]
        schema:
          openAPIV3Schema:
            type: object
            properties:
              spec: {type: object, required: [a], properties: {a: {type: string, maxLength: 5, default: a}, b: {type: array, items: {type: integer, minimum: 1}}}}
      - {name: v2, served: true, storage: false, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
- apiVersion: apiregistration.k8s.io/v1
  kind: APIService
  metadata: {name: v1.$name.example.test}
  spec: {group: $name.example.test, version: v1, groupPriorityMinimum: 100, versionPriority: 10}
- apiVersion: flowcontrol.apiserver.k8s.io/v1
  kind: FlowSchema
  spec:
    priorityLevelConfiguration: {name: workload-low}
    matchingPrecedence: 9500
    distinguisherMethod: {type: ByUser}
    rules:
      - subjects: [{kind: User, user: {name: none}}, {kind: Group, group: {name: none}}, {kind: ServiceAccount, serviceAccount: {namespace: a, name: a}}]
        resourceRules: [{verbs: [get], apiGroups: [none.test], resources: [nones], namespaces: [a], clusterScope: true}]
        nonResourceRules: [{verbs: [get], nonResourceURLs: [/none]}]
- apiVersion: flowcontrol.apiserver.k8s.io/v1
  kind: PriorityLevelConfiguration
  spec: {type: Limited, limited: {nominalConcurrencyShares: 1, lendablePercent: 10, limitResponse: {type: Queue, queuing: {queues: 8, handSize: 2}}}}
  status: {conditions: [{type: A, status: "True"}]}
- {apiVersion: flowcontrol.apiserver.k8s.io/v1, kind: PriorityLevelConfiguration, spec: {type: Exempt, exempt: {lendablePercent: 10}}}
- apiVersion: resource.k8s.io/v1
  kind: DeviceClass
  spec: {selectors: &devices [{cel: {expression: "device.driver == 'example.com'"}}], config: [{opaque: {driver: example.com, parameters: {a: b}}}]}
- apiVersion: resource.k8s.io/v1
  kind: DeviceTaintRule
  spec: {deviceSelector: {driver: example.com, pool: a, device: a}, taint: {key: a, value: b, effect: NoExecute, timeAdded: "2001-02-03T04:05:06Z"}}
  status: {conditions: *conditions}
- apiVersion: resource.k8s.io/v1
  kind: ResourceClaim
  spec: &claim
    devices:
      requests:
        - {name: a, exactly: {deviceClassName: a, selectors: *devices, allocationMode: ExactCount, count: 2, tolerations: [{key: a, operator: Exists}]}}
        - {name: b, firstAvailable: [{name: a, deviceClassName: a, allocationMode: All}]}
      constraints: [{requests: [a], matchAttribute: example.com/a}]
      config: [{requests: [a], opaque: {driver: example.com, parameters: {a: b}}}]
  status:
    allocation: {devices: {results: [{request: a, driver: example.com, pool: a, device: a}]}}
    reservedFor: [{resource: pods, name: a, uid: u}]
- {apiVersion: resource.k8s.io/v1, kind: ResourceClaimTemplate, spec: {metadata: {labels: {a: b}}, spec: *claim}}
- apiVersion: resource.k8s.io/v1
  kind: ResourceSlice
  spec:
    driver: example.com
    nodeName: node
    pool: {name: a, generation: 1, resourceSliceCount: 1}
    devices: [{name: a, attributes: {a: {int: 1}, b: {version: 1.0.0}, c: {string: a}}, capacity: {memory: {value: 1Gi}}, taints: [{key: a, effect: NoSchedule, timeAdded: "2001-02-03T04:05:06Z"}]}]
- apiVersion: storagemigration.k8s.io/v1
  kind: StorageVersionMigration
  spec: {resource: {group: apps, resource: deployments}}
  status: {resourceVersion: "5", conditions: [{type: Running, status: "True", reason: A, message: a, lastTransitionTime: "2001-02-03T04:05:06Z"}]}
- apiVersion: certificates.k8s.io/v1
  kind: PodCertificateRequest
  spec:
    signerName: example.test/signer
    podName: a
    podUID: a
    serviceAccountName: a
    serviceAccountUID: b
    nodeName: a
    nodeUID: c
    # openssl req -new -newkey ed25519 -nodes -keyout /dev/null -subj / -outform DER | base64
    stubPKCS10Request: MH8wMwIBADAAMCowBQYDK2VwAyEAX1NoiL/i5LgATUFKsxcwG18WCRL0+bI0LeeAaDs+pIKgADAFBgMrZXADQQATn3CCpIh9Nrsxd2ZHVtqTuMlmgdCBm3itmA1wCmg5463lp0iI8/zSNz32bpXsaKM9u9C4lSjvcoSHXHIo9gAN
  status: {conditions: [{type: Denied, status: "True", reason: A, message: a, lastTransitionTime: "2001-02-03T04:05:06Z"}]}

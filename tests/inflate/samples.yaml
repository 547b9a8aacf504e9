# Small valid values to start from. The fields to inflate come from the OpenAPI documents, not from here.
# In the nth item of a list, {n} is n, {ip} the nth address of a range for benchmarks, and {port} the nth port.

# By name, or by name and version.
kinds:
  Pod:
    spec: &pod
      terminationGracePeriodSeconds: 0
      containers: &containers [&container {name: "c{n}", image: "{image}", command: [sleep, "600"]}]
      volumes: &volumes [{name: "v{n}"}]
  ConfigMap: {data: {a: a}}
  Secret: {data: {k0: AAAA}}
  ServiceAccount: {}
  Service: {spec: {selector: {app: sample}, ports: [&port {name: "p{n}", port: "{port}"}]}}
  PersistentVolumeClaim: {spec: &claim {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}
  ReplicationController:
    spec:
      template: &template {metadata: {labels: {app: sample}}, spec: *pod}
  DaemonSet: &workload {spec: {selector: &selector {matchLabels: {app: sample}}, template: *template}}
  Deployment: *workload
  ReplicaSet: *workload
  StatefulSet: {spec: {selector: *selector, template: *template, podManagementPolicy: Parallel}}
  Job: &job
    spec:
      template:
        spec: {restartPolicy: Never, terminationGracePeriodSeconds: 0, containers: *containers, volumes: *volumes}
  CronJob: {spec: {schedule: "* * * * *", jobTemplate: *job}}
  HorizontalPodAutoscaler: {spec: {maxReplicas: 2, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: a}}}
  PodDisruptionBudget: {spec: {selector: *selector}}
  Ingress:
    spec:
      rules:
        - &rule
          host: "h{n}.example.com"
          http: {paths: [&path {path: "/p{n}", pathType: Prefix, backend: &backend {service: {name: a, port: {number: 80}}}}]}
  NetworkPolicy: {spec: {podSelector: {}}}
  Lease: {spec: {holderIdentity: a}}
  Event.v1: {involvedObject: {kind: Pod, name: a, namespace: inflated}, reason: Tested}
  Event.events.k8s.io.v1:
    regarding: {kind: Pod, name: a, namespace: inflated}
    eventTime: "2026-01-02T03:04:05.000000Z"
    type: Normal
    reason: Tested
    action: Test
    reportingController: example.com/test
    reportingInstance: a
  ResourceClaim: &devices {spec: {devices: {requests: [&request {name: "r{n}", exactly: {deviceClassName: a}}]}}}
  ResourceClaimTemplate: {spec: *devices}

# The types for which the required fields alone are not valid, or not distinct.
types:
  Container: *container
  ContainerPort: {containerPort: "{port}"}
  DeviceRequest: *request
  EnvFromSource: {prefix: "P{n}", configMapRef: {name: kube-root-ca.crt}}
  HostAlias: {ip: "{ip}", hostnames: ["h{n}"]}
  HTTPIngressPath: *path
  IngressBackend: *backend
  IngressRule: *rule
  IngressTLS: {hosts: ["h{n}.example.com"], secretName: "s{n}"}
  IPBlock: {cidr: 198.0.0.0/8}
  LabelSelectorRequirement: {key: "k{n}", operator: NotIn, values: [a]}
  LocalObjectReference: {name: "a{n}"}
  MetricSpec: {type: Pods, pods: {metric: {name: "m{n}"}, target: {type: AverageValue, averageValue: "1"}}}
  MicroTime: "2026-01-02T03:04:05.000000Z"
  NetworkPolicyEgressRule: {ports: [{port: "{port}"}]}
  NetworkPolicyIngressRule: {ports: [{port: "{port}"}]}
  NetworkPolicyPeer: {podSelector: {matchExpressions: [{key: "k{n}", operator: DoesNotExist}]}}
  NetworkPolicyPort: {port: "{port}"}
  NodeSelectorRequirement: &requirement {key: "k{n}", operator: NotIn, values: [a]}
  NodeSelectorTerm: {matchExpressions: [*requirement]}
  ObjectReference: {name: "a{n}"}
  OwnerReference: {apiVersion: v1, kind: ConfigMap, name: "a{n}", uid: "u{n}"}
  PersistentVolumeClaim: {metadata: {name: "claim{n}"}, spec: *claim}
  PersistentVolumeClaimSpec: *claim
  PodAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: "a{n}"}}}
  PodDNSConfigOption: {name: "o{n}"}
  PodResourceClaim: {name: "r{n}", resourceClaimTemplateName: a}
  PreferredSchedulingTerm: {weight: 1, preference: {matchExpressions: [*requirement]}}
  Quantity: "1"
  ServicePort: *port
  Time: "2026-01-02T03:04:05Z"
  Toleration: {key: "k{n}", operator: Exists}
  TopologySpreadConstraint: {maxSkew: 1, topologyKey: "k{n}", whenUnsatisfiable: ScheduleAnyway}
  VolumeMount: {name: v0, mountPath: "/m{n}"}
  VolumeProjection: {configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: "p{n}"}]}}
  ConfigMapVolumeSource: {name: kube-root-ca.crt}
  DownwardAPIVolumeFile: {path: "p{n}", fieldRef: {fieldPath: metadata.name}}
  KeyToPath: {key: ca.crt, path: "p{n}"}
  SecretVolumeSource: {secretName: a, optional: true}

# Strings and numbers, also as items or a map's values, by field or by type and field.
fields:
  except: "{ip}/32"
  externalIPs: "{ip}"
  finalizers: "example.com/f{n}"
  loadBalancerSourceRanges: "{ip}/32"
  nameservers: "{ip}"
  weight: 1

# The keys of maps, by field.
keys:
  limits: "example.com/r{n}"
  requests: "example.com/r{n}"

# The objects that record.sh creates, in order. A release skips those whose version it does not serve, and of
# several versions of one object takes the first that it does. A status is written through /status.

def object($version; $kind; $plural; $name): {apiVersion: $version, kind: $kind, plural: $plural,
  metadata: {name: $name, labels: {fixture: "stored"}, annotations: {note: "<one> & \"two\"\nthree"}}} + .;
def namespaced($version; $kind; $plural; $name):
  object($version; $kind; $plural; $name) | .metadata.namespace = "attic";
def versions($group; list): "\($group)/\(list)";

def time: "2026-01-02T03:04:05Z";
def condition($type): {type: $type, status: "True", reason: "Recorded", message: "so it is", lastTransitionTime: time};
def selector: {matchLabels: {app: "loom"}};
def on_node: {nodeSelectorTerms: [{matchExpressions: [{key: "rack", operator: "In", values: ["r1"]}]}]};
def small_pod: {containers: [{name: "main", image: "registry.example/loom:1"}]};
def template: {metadata: {labels: {app: "loom"}}, spec: small_pod};
def job: {backoffLimit: 2, template: (template | .spec.restartPolicy = "Never")};
def claim: {accessModes: ["ReadWriteOnce"], resources: {requests: {storage: "1Gi"}}, storageClassName: "slow"};
def rule: {apiGroups: ["nothing.example"], apiVersions: ["v1"], operations: ["CREATE"], resources: ["things"]};
def hook: {name: "hook.example.com", clientConfig: {service: {namespace: "attic", name: "hook", path: "/in"}},
  rules: [rule], sideEffects: "None", admissionReviewVersions: ["v1"], failurePolicy: "Ignore"};
def subjects: [{kind: "ServiceAccount", name: "weaver", namespace: "attic"}, {kind: "Group", name: "weavers"}];

def core:
  ({} | object("v1"; "Namespace"; "namespaces"; "attic")),
  ({data: {text: "a\nb\n"}, binaryData: {bytes: "AAH/"}} | namespaced("v1"; "ConfigMap"; "configmaps"; "loom")),
  ({stringData: {word: "not secret"}} | namespaced("v1"; "Secret"; "secrets"; "loom")),
  ({imagePullSecrets: [{name: "loom"}], automountServiceAccountToken: false}
    | namespaced("v1"; "ServiceAccount"; "serviceaccounts"; "weaver")),
  ({spec: {serviceAccountName: "weaver", nodeName: "shed", tolerations: [{operator: "Exists"}],
      initContainers: [{name: "first", image: "registry.example/first", command: ["true"]}],
      containers: [{name: "main", image: "registry.example/loom:1", ports: [{name: "web", containerPort: 80}],
        env: [{name: "NODE", valueFrom: {fieldRef: {fieldPath: "spec.nodeName"}}}],
        resources: {limits: {cpu: "500m", memory: "64Mi"}}, readinessProbe: {httpGet: {port: "web"}},
        volumeMounts: [{name: "config", mountPath: "/config"}]}],
      volumes: [{name: "config", configMap: {name: "loom"}}, {name: "scratch", emptyDir: {sizeLimit: "1Gi"}}]},
    status: {phase: "Running", podIP: "10.1.0.2", conditions: [condition("Ready")]}}
    | namespaced("v1"; "Pod"; "pods"; "loom")),
  ({template: template} | namespaced("v1"; "PodTemplate"; "podtemplates"; "loom")),
  ({spec: {template: template}} | namespaced("v1"; "ReplicationController"; "replicationcontrollers"; "loom")),
  ({spec: {type: "NodePort", clusterIP: "10.96.0.77", selector: {app: "loom"}, sessionAffinity: "ClientIP",
      ports: [{port: 80, targetPort: "web", nodePort: 30077}]}} | namespaced("v1"; "Service"; "services"; "loom")),
  ({spec: {clusterIP: "None", ports: [{port: 80}]}} | namespaced("v1"; "Service"; "services"; "headless")),
  ({spec: {type: "ExternalName", externalName: "loom.example"}} | namespaced("v1"; "Service"; "services"; "alias")),
  ({subsets: [{addresses: [{ip: "10.1.0.2"}], ports: [{port: 80}]}]} | namespaced("v1"; "Endpoints"; "endpoints"; "loom")),
  ({spec: {podCIDR: "10.1.0.0/24", taints: [{key: "dust", effect: "NoSchedule"}]},
    status: {capacity: {cpu: "2", pods: "110"}, addresses: [{type: "Hostname", address: "shed"}]}}
    | object("v1"; "Node"; "nodes"; "shed")),
  ({spec: {capacity: {storage: "1Gi"}, accessModes: ["ReadWriteOnce"], local: {path: "/shelf"}, nodeAffinity: {required: on_node}}}
    | object("v1"; "PersistentVolume"; "persistentvolumes"; "shelf")),
  ({spec: claim} | namespaced("v1"; "PersistentVolumeClaim"; "persistentvolumeclaims"; "shelf")),
  ({spec: {limits: [{type: "Container", max: {cpu: "2"}}]}} | namespaced("v1"; "LimitRange"; "limitranges"; "loom")),
  ({spec: {hard: {"requests.example.com/yarn": "3"}}} | namespaced("v1"; "ResourceQuota"; "resourcequotas"; "loom")),
  ({involvedObject: {kind: "Pod", namespace: "attic", name: "loom"}, reason: "Woven", message: "done", type: "Normal",
    count: 2, firstTimestamp: time, source: {component: "weaver"}} | namespaced("v1"; "Event"; "events"; "core")),
  ({regarding: {kind: "Pod", namespace: "attic", name: "loom"}, reason: "Torn", note: "again", type: "Warning",
    action: "Weave", eventTime: "2026-01-02T03:04:05.000006Z", reportingController: "example.com/weaver",
    reportingInstance: "one"} | namespaced("events.k8s.io/v1"; "Event"; "events"; "grouped"));

def workloads:
  ({spec: {selector: selector, template: template}, status: {replicas: 1, conditions: [condition("Available")]}}
    | namespaced("apps/v1"; "Deployment"; "deployments"; "loom")),
  ({spec: {selector: selector, template: template}} | namespaced("apps/v1"; "ReplicaSet"; "replicasets"; "loom"),
    namespaced("apps/v1"; "DaemonSet"; "daemonsets"; "loom")),
  ({spec: {selector: selector, template: template, serviceName: "headless",
      volumeClaimTemplates: [{metadata: {name: "shelf"}, spec: claim}]}}
    | namespaced("apps/v1"; "StatefulSet"; "statefulsets"; "loom")),
  ({revision: 3, data: {spec: {threads: [1, 2.5, null]}}} | namespaced("apps/v1"; "ControllerRevision"; "controllerrevisions"; "loom")),
  ({spec: job} | namespaced("batch/v1"; "Job"; "jobs"; "loom")),
  ({spec: {schedule: "5 4 * * *", jobTemplate: {spec: job}}, status: {lastScheduleTime: time}}
    | namespaced(versions("batch"; "v1", "v1beta1"); "CronJob"; "cronjobs"; "loom")),
  ({spec: {scaleTargetRef: {apiVersion: "apps/v1", kind: "Deployment", name: "loom"}, maxReplicas: 4,
      metrics: [{type: "Resource", resource: {name: "memory", target: {type: "AverageValue", averageValue: "1Gi"}}},
        {type: "Resource", resource: {name: "cpu", target: {type: "Utilization", averageUtilization: 60}}}],
      behavior: {scaleDown: {selectPolicy: "Min"}}},
    status: {currentReplicas: 1, desiredReplicas: 2, conditions: [condition("AbleToScale")]}}
    | namespaced(versions("autoscaling"; "v2", "v2beta2"); "HorizontalPodAutoscaler"; "horizontalpodautoscalers"; "loom")),
  ({spec: {selector: selector, minAvailable: "50%"}}
    | namespaced(versions("policy"; "v1", "v1beta1"); "PodDisruptionBudget"; "poddisruptionbudgets"; "some")),
  # An empty selector selects every pod in v1 and none in v1beta1.
  ({spec: {selector: {}, maxUnavailable: 1}} | namespaced("policy/v1"; "PodDisruptionBudget"; "poddisruptionbudgets"; "all"),
    namespaced("policy/v1beta1"; "PodDisruptionBudget"; "poddisruptionbudgets"; "none")),
  ({value: 7, description: "a little"} | object("scheduling.k8s.io/v1"; "PriorityClass"; "priorityclasses"; "loom")),
  ({handler: "slow", overhead: {podFixed: {cpu: "10m"}}, scheduling: {nodeSelector: {rack: "r1"}}}
    | object(versions("node.k8s.io"; "v1", "v1beta1"); "RuntimeClass"; "runtimeclasses"; "loom")),
  ({spec: {holderIdentity: "one", leaseDurationSeconds: 15, renewTime: "2026-01-02T03:04:05.000006Z"}}
    | namespaced("coordination.k8s.io/v1"; "Lease"; "leases"; "loom"));

def network:
  def ingress($named; $numbered): {tls: [{hosts: ["loom.example"], secretName: "loom"}],
    rules: [{host: "loom.example", http: {paths: [{path: "/a", pathType: "Prefix", backend: $named},
      {path: "/b", pathType: "Exact", backend: $numbered}]}}]};
  ({service: {name: "loom", port: {name: "web"}}} as $named
    | {spec: (ingress($named; {service: {name: "loom", port: {number: 80}}}) + {defaultBackend: $named})}
    | namespaced("networking.k8s.io/v1"; "Ingress"; "ingresses"; "loom")),
  ({serviceName: "loom", servicePort: "web"} as $named
    | {spec: (ingress($named; {serviceName: "loom", servicePort: 80}) + {backend: $named})}
    | namespaced("networking.k8s.io/v1beta1"; "Ingress"; "ingresses"; "loom")),
  ({spec: {controller: "example.com/loom"}}
    | object(versions("networking.k8s.io"; "v1", "v1beta1"); "IngressClass"; "ingressclasses"; "loom")),
  ({spec: {podSelector: selector, ingress: [{from: [{ipBlock: {cidr: "10.2.0.0/16"}}], ports: [{port: 80}]}]}}
    | namespaced("networking.k8s.io/v1"; "NetworkPolicy"; "networkpolicies"; "loom")),
  ({spec: {cidrs: ["10.200.0.0/24"]}}
    | object(versions("networking.k8s.io"; "v1", "v1beta1"); "ServiceCIDR"; "servicecidrs"; "loom")),
  ({spec: {parentRef: {group: "nothing.example", resource: "things", name: "loom"}}}
    | object(versions("networking.k8s.io"; "v1", "v1beta1"); "IPAddress"; "ipaddresses"; "10.201.0.9")),
  ({addressType: "IPv4", ports: [{name: "web", port: 80}]}
    | (.endpoints = [{addresses: ["10.1.0.2"], conditions: {ready: true}, nodeName: "shed", zone: "north",
          hints: {forZones: [{name: "north"}]}}]
        | namespaced("discovery.k8s.io/v1"; "EndpointSlice"; "endpointslices"; "loom")),
      (.endpoints = [{addresses: ["10.1.0.2"],
          topology: {"kubernetes.io/hostname": "shed", "topology.kubernetes.io/zone": "north", rack: "r1"}}]
        | namespaced("discovery.k8s.io/v1beta1"; "EndpointSlice"; "endpointslices"; "topology")));

def storage:
  def group: versions("storage.k8s.io"; "v1", "v1beta1", "v1alpha1");
  ({provisioner: "shelf.example.com", parameters: {wood: "oak"}} | object(group; "StorageClass"; "storageclasses"; "slow")),
  ({spec: {podInfoOnMount: true}} | object(group; "CSIDriver"; "csidrivers"; "shelf.example.com")),
  ({spec: {drivers: [{name: "shelf.example.com", nodeID: "1", topologyKeys: ["rack"]}]}} | object(group; "CSINode"; "csinodes"; "shed")),
  ({storageClassName: "slow", capacity: "1Ti", nodeTopology: selector}
    | namespaced(group; "CSIStorageCapacity"; "csistoragecapacities"; "shelf")),
  ({spec: {attacher: "shelf.example.com", nodeName: "shed", source: {persistentVolumeName: "shelf"}}, status: {attached: true}}
    | object(group; "VolumeAttachment"; "volumeattachments"; "shelf")),
  ({driverName: "shelf.example.com", parameters: {speed: "low"}}
    | object(group; "VolumeAttributesClass"; "volumeattributesclasses"; "slow"));

def access:
  def rbac: "rbac.authorization.k8s.io";
  def admission: versions("admissionregistration.k8s.io"; "v1", "v1beta1", "v1alpha1");
  def flow: "flowcontrol.apiserver.k8s.io";
  def level($shares): {spec: {type: "Limited", limited: ($shares + {limitResponse: {type: "Queue", queuing: {}}})}};
  ({rules: [{apiGroups: [""], resources: ["pods"], verbs: ["get"]}]}
    | namespaced(rbac + "/v1"; "Role"; "roles"; "loom"), object(rbac + "/v1"; "ClusterRole"; "clusterroles"; "loom")),
  ({subjects: subjects, roleRef: {kind: "ClusterRole", name: "loom"}}
    | namespaced(rbac + "/v1"; "RoleBinding"; "rolebindings"; "loom"),
      object(rbac + "/v1"; "ClusterRoleBinding"; "clusterrolebindings"; "loom")),
  ({spec: {request: ($request | @base64), signerName: "example.com/loom", usages: ["client auth"]}}
    | object(versions("certificates.k8s.io"; "v1", "v1beta1"); "CertificateSigningRequest"; "certificatesigningrequests"; "loom")),
  ({spec: {trustBundle: $certificate}}
    | object(versions("certificates.k8s.io"; "v1", "v1beta1", "v1alpha1"); "ClusterTrustBundle"; "clustertrustbundles"; "loom")),
  ({webhooks: [hook]} | object(admission; "ValidatingWebhookConfiguration"; "validatingwebhookconfigurations"; "loom"),
    object(admission; "MutatingWebhookConfiguration"; "mutatingwebhookconfigurations"; "loom")),
  ({spec: {matchConstraints: {resourceRules: [rule]}, variables: [{name: "one", expression: "1"}],
      validations: [{expression: "variables.one == 1", message: "no"}]}}
    | object(admission; "ValidatingAdmissionPolicy"; "validatingadmissionpolicies"; "loom")),
  ({spec: {policyName: "loom", validationActions: ["Warn"], matchResources: {objectSelector: selector}}}
    | object(admission; "ValidatingAdmissionPolicyBinding"; "validatingadmissionpolicybindings"; "loom")),
  ({spec: {matchConstraints: {resourceRules: [rule]}, reinvocationPolicy: "Never", failurePolicy: "Ignore",
      mutations: [{patchType: "JSONPatch", jsonPatch: {expression: "[JSONPatch{op: 'remove', path: '/spec'}]"}}]}}
    | object(admission; "MutatingAdmissionPolicy"; "mutatingadmissionpolicies"; "loom")),
  ({spec: {policyName: "loom"}} | object(admission; "MutatingAdmissionPolicyBinding"; "mutatingadmissionpolicybindings"; "loom")),
  (level({nominalConcurrencyShares: 7, borrowingLimitPercent: 20})
    | object(flow + "/v1"; "PriorityLevelConfiguration"; "prioritylevelconfigurations"; "loom")),
  (level({assuredConcurrencyShares: 7})
    | object(versions(flow; "v1beta2", "v1beta1"); "PriorityLevelConfiguration"; "prioritylevelconfigurations"; "loom")),
  ({spec: {priorityLevelConfiguration: {name: "loom"}, distinguisherMethod: {type: "ByUser"},
      rules: [{subjects: [{kind: "Group", group: {name: "weavers"}}], nonResourceRules: [{verbs: ["get"], nonResourceURLs: ["/loom"]}]}]}}
    | object(versions(flow; "v1", "v1beta2", "v1beta1"); "FlowSchema"; "flowschemas"; "loom"));

def devices:
  def group: "resource.k8s.io";
  def cel: [{cel: {expression: "device.driver == 'loom.example.com'"}}];
  def tolerations: [{key: "dust", operator: "Exists"}];
  def exact: {deviceClassName: "loom", count: 2, selectors: cel, tolerations: tolerations};
  def requests($first): {devices: {requests: [{name: "first"} + $first,
    {name: "second", firstAvailable: [{name: "any", deviceClassName: "loom", tolerations: tolerations}]}],
    config: [{opaque: {driver: "loom.example.com", parameters: {speed: 3}}}]}};
  def device: {attributes: {width: {int: 3}}, capacity: {yarn: {value: "1Ki"}}, taints: [{key: "dust", effect: "NoSchedule"}]};
  ({spec: {selectors: cel}} | object(versions(group; "v1", "v1beta1"); "DeviceClass"; "deviceclasses"; "loom")),
  ((["v1", {exactly: exact}, device], ["v1beta1", exact, {basic: device}]) as [$version, $request, $device]
    | ({spec: requests($request)} | namespaced(versions(group; $version); "ResourceClaim"; "resourceclaims"; "loom")),
      ({spec: {spec: requests($request)}} | namespaced(versions(group; $version); "ResourceClaimTemplate"; "resourceclaimtemplates"; "loom")),
      ({spec: {driver: "loom.example.com", pool: {name: "shed", resourceSliceCount: 1}}}
        | (.spec += {nodeName: "shed", devices: [{name: "one"} + $device]}
            | object(versions(group; $version); "ResourceSlice"; "resourceslices"; "local")),
          (.spec += {allNodes: true} | object(versions(group; $version); "ResourceSlice"; "resourceslices"; "shared")))),
  ({spec: {deviceSelector: {driver: "loom.example.com"}, taint: {key: "dust", effect: "NoSchedule"}}}
    | object(versions(group; "v1", "v1alpha3"); "DeviceTaintRule"; "devicetaintrules"; "loom"));

def extensions:
  def schema($more): {openAPIV3Schema: {type: "object", properties: {
    spec: {type: "object", properties: ({size: {type: "integer", minimum: 1}, color: {type: "string", default: "red"}} + $more)},
    status: {type: "object", "x-kubernetes-preserve-unknown-fields": true}}}};
  def rich: {served: true, storage: false, schema: schema({}),
    subresources: {status: {}, scale: {specReplicasPath: ".spec.size", statusReplicasPath: ".status.size"}},
    additionalPrinterColumns: [{name: "Size", type: "integer", jsonPath: ".spec.size", priority: 1}],
    selectableFields: [{jsonPath: ".spec.color"}]};
  def definition($kind): ($kind | ascii_downcase + "s") as $plural
    | {spec: ({group: "attic.example.com", scope: "Namespaced", names: {kind: $kind, plural: $plural, categories: ["attic"]}} + .)}
    | object("apiextensions.k8s.io/v1"; "CustomResourceDefinition"; "customresourcedefinitions"; $plural + ".attic.example.com");
  def stored: rich + {name: "v1", storage: true};
  ({versions: [stored]} | definition("Spool")),
  ({versions: [stored, rich + {name: "v2", deprecated: true, deprecationWarning: "too new"}]} | definition("Bobbin")),
  ({versions: [stored, {name: "v2", served: true, storage: false, schema: schema({weight: {type: "number"}}),
      additionalPrinterColumns: [{name: "Weight", type: "number", jsonPath: ".spec.weight"}]}]} | definition("Shuttle")),
  ({versions: [stored, rich + {name: "v2", served: false}], conversion: {strategy: "Webhook", webhook: {
      conversionReviewVersions: ["v1"], clientConfig: {service: {namespace: "attic", name: "hook", path: "/convert"}}}}}
    | definition("Needle")),
  # A CRD that was created in v1beta1 prunes nothing.
  ({version: "v1", validation: {openAPIV3Schema: {properties: {spec: {type: "object", properties: {size: {type: "integer"}}}}}}}
    | definition("Heirloom") | .apiVersion += "beta1"),
  ({spec: {size: 2, undeclared: {kept: true}}} | namespaced("attic.example.com/v1"; "Heirloom"; "heirlooms"; "loom")),
  (("Spool", "Bobbin", "Shuttle", "Needle") as $kind | {spec: {size: 2}, status: {size: 1}}
    | namespaced("attic.example.com/v1"; $kind; $kind | ascii_downcase + "s"; "loom")),
  ({spec: {group: "far.example.com", version: "v1", groupPriorityMinimum: 100, versionPriority: 10,
      service: {namespace: "attic", name: "missing"}, insecureSkipTLSVerify: true}}
    | object("apiregistration.k8s.io/v1"; "APIService"; "apiservices"; "v1.far.example.com"));

core, workloads, network, storage, access, devices, extensions

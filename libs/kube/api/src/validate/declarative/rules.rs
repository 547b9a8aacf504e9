//! The declarative rules of each kind, in the order of the fields of its types.

use super::Check::{
    AlphaImmutable, Custom, Enum, Immutable, Keys, MaxBytes, MaxCharacters, MaxItems, Minimum,
    NoModify, Required, Set,
};
use super::{Check, Rule, formats};

pub(super) fn of(group: &str, kind: &str) -> &'static [Rule] {
    match (group, kind) {
        ("", "ReplicationController") => REPLICATION_CONTROLLER,
        ("batch", "CronJob") => &[Rule("spec.schedule", &[Required], &[])],
        ("certificates.k8s.io", "CertificateSigningRequest") => CSR,
        ("discovery.k8s.io", "EndpointSlice") => ENDPOINT_SLICE,
        ("flowcontrol.apiserver.k8s.io", "PriorityLevelConfiguration") => PRIORITY_LEVEL,
        ("networking.k8s.io", "IngressClass") => INGRESS_CLASS,
        ("networking.k8s.io", "IPAddress") => IP_ADDRESS,
        ("networking.k8s.io", "NetworkPolicy") => NETWORK_POLICY,
        ("node.k8s.io", "RuntimeClass") => RUNTIME_CLASS,
        ("rbac.authorization.k8s.io", "Role" | "ClusterRole") => ROLE,
        ("rbac.authorization.k8s.io", "RoleBinding" | "ClusterRoleBinding") => ROLE_BINDING,
        ("resource.k8s.io", "DeviceClass") => DEVICE_CLASS,
        ("resource.k8s.io", "DeviceTaintRule") => &[Rule("spec.taint", &[], TAINT)],
        ("resource.k8s.io", "ResourceClaim") => CLAIM,
        ("resource.k8s.io", "ResourceClaimTemplate") => &[Rule("spec.spec", &[], CLAIM_SPEC)],
        ("resource.k8s.io", "ResourceSlice") => SLICE,
        ("storage.k8s.io", "StorageClass") => STORAGE_CLASS,
        ("storage.k8s.io", "VolumeAttachment") => VOLUME_ATTACHMENT,
        _ => &[],
    }
}

const fn leaf(name: &'static str, checks: &'static [Check]) -> Rule {
    Rule(name, checks, &[])
}

const fn required(name: &'static str) -> Rule {
    leaf(name, &[Required])
}

const NAME: Rule = leaf("metadata.name", &[Custom(formats::long_name)]);
const DRIVER: &[Check] = &[Required, Custom(formats::caseless_name), MaxCharacters(63)];
const ATTRIBUTE: &[Check] = &[Custom(formats::fully_qualified_name)];
const SHORT_NAME: &[Check] = &[Required, Custom(formats::short_name)];

const REPLICATION_CONTROLLER: &[Rule] = &[
    NAME,
    leaf("spec.replicas", &[Minimum(0)]),
    leaf("spec.minReadySeconds", &[Minimum(0)]),
];

const CSR: &[Rule] = &[leaf("status.conditions", &[Custom(formats::one_decision)])];

const ENDPOINT_SLICE: &[Rule] = &[
    leaf(
        "addressType",
        &[Immutable, Required, Enum(&["FQDN", "IPv4", "IPv6"])],
    ),
    Rule(
        "endpoints",
        &[],
        &[leaf("addresses", &[MaxItems(100), Required])],
    ),
];

const PRIORITY_LEVEL: &[Rule] = &[Rule(
    "spec",
    &[Custom(formats::priority_level_members)],
    &[
        required("type"),
        Rule(
            "limited.limitResponse",
            &[Custom(formats::limit_response_members)],
            &[required("type")],
        ),
    ],
)];

const INGRESS_CLASS: &[Rule] = &[Rule(
    "spec.parameters",
    &[],
    &[required("kind"), required("name")],
)];

const IP_ADDRESS: &[Rule] = &[Rule(
    "spec.parentRef",
    &[Immutable, Required],
    &[required("resource"), required("name")],
)];

const PEER: &[Rule] = &[Rule("ipBlock", &[], &[required("cidr")])];
const NETWORK_POLICY: &[Rule] = &[
    Rule("spec.ingress", &[], &[Rule("from", &[], PEER)]),
    Rule("spec.egress", &[], &[Rule("to", &[], PEER)]),
];

const RUNTIME_CLASS: &[Rule] = &[leaf(
    "handler",
    &[Immutable, Required, Custom(formats::short_name)],
)];

const ROLE: &[Rule] = &[Rule("rules", &[], &[required("verbs")])];
const ROLE_BINDING: &[Rule] = &[
    Rule("subjects", &[], &[required("name")]),
    Rule("roleRef", &[AlphaImmutable], &[required("name")]),
];

const STORAGE_CLASS: &[Rule] = &[
    leaf("provisioner", &[Immutable, Required]),
    leaf("parameters", &[Immutable]),
    leaf("reclaimPolicy", &[Immutable]),
    leaf("volumeBindingMode", &[Immutable]),
];

const VOLUME_ATTACHMENT: &[Rule] = &[Rule("spec", &[Immutable], &[leaf("attacher", DRIVER)])];

const EFFECT: Check = Enum(&["NoExecute", "NoSchedule", "None"]);
const TAINT: &[Rule] = &[leaf("effect", &[Required, EFFECT])];
const OPAQUE: Rule = Rule("opaque", &[], &[leaf("driver", DRIVER)]);
const SELECTORS: Rule = leaf("selectors", &[MaxItems(32)]);
const REQUEST_NAMES: Rule = leaf("requests", &[MaxItems(32), Set]);
const ALLOCATION_MODE: Rule = leaf("allocationMode", &[Enum(&["All", "ExactCount"])]);
const BINDING_CONDITIONS: Rule = leaf("bindingConditions", &[MaxItems(4)]);
const BINDING_FAILURES: Rule = leaf("bindingFailureConditions", &[MaxItems(4)]);
const SHARE_ID: Rule = leaf("shareID", &[Custom(formats::uuid)]);
const COUNTERS: Rule = leaf("counters", &[Required, Custom(formats::short_name_keys)]);
const TOLERATIONS: Rule = Rule(
    "tolerations",
    &[],
    &[
        leaf("key", &[Custom(formats::label_key)]),
        leaf("operator", &[Enum(&["Equal", "Exists"])]),
        leaf("effect", &[EFFECT]),
    ],
);

const DEVICE_CLASS: &[Rule] = &[
    NAME,
    leaf("spec.selectors", &[MaxItems(32)]),
    Rule("spec.config", &[MaxItems(32)], &[OPAQUE]),
    leaf(
        "spec.extendedResourceName",
        &[Custom(formats::extended_resource_name)],
    ),
];

const REQUEST: &[Rule] = &[
    Rule("exactly", &[], &[SELECTORS, ALLOCATION_MODE, TOLERATIONS]),
    Rule(
        "firstAvailable",
        &[MaxItems(8), Keys("v1.DeviceSubRequest", &["name"])],
        &[
            leaf("deviceClassName", &[Required, Custom(formats::long_name)]),
            SELECTORS,
            ALLOCATION_MODE,
            TOLERATIONS,
        ],
    ),
];

const CLAIM_SPEC: &[Rule] = &[
    Rule(
        "devices.requests",
        &[MaxItems(32), Keys("v1.DeviceRequest", &["name"])],
        REQUEST,
    ),
    Rule(
        "devices.constraints",
        &[MaxItems(32)],
        &[
            REQUEST_NAMES,
            leaf("matchAttribute", ATTRIBUTE),
            leaf("distinctAttribute", ATTRIBUTE),
        ],
    ),
    Rule("devices.config", &[MaxItems(32)], &[REQUEST_NAMES, OPAQUE]),
];

const ALLOCATION: &[Rule] = &[
    Rule(
        "devices.results",
        &[MaxItems(32)],
        &[
            leaf("driver", DRIVER),
            leaf("pool", &[Required, Custom(formats::pool_name)]),
            TOLERATIONS,
            BINDING_CONDITIONS,
            BINDING_FAILURES,
            SHARE_ID,
        ],
    ),
    Rule(
        "devices.config",
        &[MaxItems(64)],
        &[
            leaf("source", &[Required, Enum(&["FromClaim", "FromClass"])]),
            REQUEST_NAMES,
            OPAQUE,
        ],
    ),
];

const CLAIM: &[Rule] = &[
    Rule("spec", &[Immutable], CLAIM_SPEC),
    Rule("status.allocation", &[NoModify], ALLOCATION),
    leaf(
        "status.reservedFor",
        &[
            MaxItems(256),
            Keys("v1.ResourceClaimConsumerReference", &["uid"]),
        ],
    ),
    Rule(
        "status.devices",
        &[Keys(
            "v1.AllocatedDeviceStatus",
            &["driver", "device", "pool", "shareID"],
        )],
        &[
            SHARE_ID,
            leaf("networkData.interfaceName", &[MaxBytes(256)]),
            leaf("networkData.ips", &[MaxItems(16), Set]),
            leaf("networkData.hardwareAddress", &[MaxBytes(128)]),
        ],
    ),
];

const DEVICE: &[Rule] = &[
    leaf("attributes", &[Custom(formats::attribute_values)]),
    Rule(
        "consumesCounters",
        &[
            MaxItems(2),
            Keys("v1.DeviceCounterConsumption", &["counterSet"]),
        ],
        &[leaf("counterSet", SHORT_NAME), COUNTERS],
    ),
    Rule("taints", &[], TAINT),
    BINDING_CONDITIONS,
    BINDING_FAILURES,
];

const SLICE: &[Rule] = &[
    Rule("spec.devices", &[], DEVICE),
    Rule(
        "spec.sharedCounters",
        &[MaxItems(8), Keys("v1.CounterSet", &["name"])],
        &[leaf("name", SHORT_NAME), COUNTERS],
    ),
];

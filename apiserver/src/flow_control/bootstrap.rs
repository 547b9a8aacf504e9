//! The FlowSchemas and PriorityLevelConfigurations that every cluster has. They must equal those of Kubernetes 1.37, or
//! two servers on one store would keep reverting each other's.

use serde_json::{Value, json};

use crate::object;

/// Whether the servers keep a bootstrap object's `spec` at its default.
const AUTO_UPDATE: &str = "apf.kubernetes.io/autoupdate-spec";

/// Whether the object of this name cannot be changed; the other bootstrap objects are only suggested.
pub(super) fn is_mandatory(name: &str) -> bool {
    matches!(name, "exempt" | "catch-all")
}

pub(crate) fn levels() -> Vec<Value> {
    let level = |name: &str, spec: Value| object("PriorityLevelConfiguration", name, spec);
    let limited = |name: &str, shares: u32, lendable: u32, response: Value| {
        let limited = json!({"nominalConcurrencyShares": shares, "lendablePercent": lendable, "limitResponse": response});
        level(name, json!({"type": "Limited", "limited": limited}))
    };
    let queue = |queues: u32, hand: u32| json!({"type": "Queue", "queuing": {"queues": queues, "handSize": hand, "queueLengthLimit": 50}});
    let exempt = json!({"nominalConcurrencyShares": 0, "lendablePercent": 0});
    vec![
        level("exempt", json!({"type": "Exempt", "exempt": exempt})),
        limited("catch-all", 5, 0, json!({"type": "Reject"})),
        limited("leader-election", 10, 0, queue(16, 4)),
        limited("node-high", 40, 25, queue(64, 6)),
        limited("system", 30, 33, queue(64, 6)),
        limited("workload-high", 40, 50, queue(128, 6)),
        limited("workload-low", 100, 90, queue(128, 6)),
        limited("global-default", 20, 50, queue(128, 6)),
    ]
}

#[rustfmt::skip]
pub(crate) fn schemas() -> Vec<Value> {
    let user = |name: &str| json!({"kind": "User", "user": {"name": name}});
    let group = |name: &str| json!({"kind": "Group", "group": {"name": name}});
    let (manager, scheduler) = (user("system:kube-controller-manager"), user("system:kube-scheduler"));
    let accounts = json!({"kind": "ServiceAccount", "serviceAccount": {"namespace": "kube-system", "name": "*"}});
    let (nodes, everybody) = (json!([group("system:nodes")]), json!([group("system:unauthenticated"), group("system:authenticated")]));

    let leases = |verbs: &[&str]| json!({"verbs": verbs, "apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "namespaces": ["*"]});
    let anywhere = |group: &str, resources: &[&str]| json!({"verbs": ["*"], "apiGroups": [group], "resources": resources, "namespaces": ["*"], "clusterScope": true});
    let all_of = |subjects: Value| json!({
        "subjects": subjects,
        "resourceRules": [anywhere("*", &["*"])],
        "nonResourceRules": [{"verbs": ["*"], "nonResourceURLs": ["*"]}],
    });
    let probes = json!({"subjects": everybody, "nonResourceRules": [{"verbs": ["get"], "nonResourceURLs": ["/healthz", "/readyz", "/livez"]}]});
    let elections = json!({"subjects": [manager, scheduler, accounts], "resourceRules": [leases(&["get", "create", "update"])]});
    let heartbeats = json!({"subjects": nodes, "resourceRules": [anywhere("", &["nodes", "nodes/status"]), leases(&["*"])]});

    let table = [
        ("exempt",                       1,     "exempt",          "",            all_of(json!([group("system:masters")]))),
        ("probes",                       2,     "exempt",          "",            probes),
        ("system-leader-election",       100,   "leader-election", "ByUser",      elections),
        ("system-node-high",             400,   "node-high",       "ByUser",      heartbeats),
        ("system-nodes",                 500,   "system",          "ByUser",      all_of(nodes)),
        ("kube-controller-manager",      800,   "workload-high",   "ByNamespace", all_of(json!([manager]))),
        ("kube-scheduler",               800,   "workload-high",   "ByNamespace", all_of(json!([scheduler]))),
        ("kube-system-service-accounts", 900,   "workload-high",   "ByNamespace", all_of(json!([accounts]))),
        ("service-accounts",             9000,  "workload-low",    "ByUser",      all_of(json!([group("system:serviceaccounts")]))),
        ("global-default",               9900,  "global-default",  "ByUser",      all_of(everybody.clone())),
        ("catch-all",                    10000, "catch-all",       "ByUser",      all_of(everybody)),
    ];
    let schemas = table.into_iter().map(|(name, precedence, level, flows, rule)| {
        let mut spec = json!({"matchingPrecedence": precedence, "priorityLevelConfiguration": {"name": level}, "rules": [rule]});
        if !flows.is_empty() {
            spec["distinguisherMethod"] = json!({"type": flows});
        }
        object("FlowSchema", name, spec)
    });
    schemas.collect()
}

/// Returns the update that a stored bootstrap object needs, if any.
pub(crate) fn revise(stored: &Value, default: &Value) -> Option<Value> {
    // Without a valid annotation, an object is the administrator's once its spec has been edited.
    let is_managed = is_mandatory(object::name(default))
        || auto_update(stored).unwrap_or(stored["metadata"]["generation"] == 1);
    let mut revised = stored.clone();
    if auto_update(stored) != Some(is_managed) {
        revised["metadata"]["annotations"][AUTO_UPDATE] = is_managed.to_string().into();
    }
    // The shares of the exempt level are the administrator's to set.
    let is_exempt = [stored, default].map(|it| it["spec"]["exempt"].is_object()) == [true; 2];
    if is_managed && !is_exempt {
        revised["spec"] = default["spec"].clone();
    }
    (revised != *stored).then_some(revised)
}

/// Whether a stored object is a bootstrap object of another Kubernetes version only.
pub(crate) fn is_obsolete(stored: &Value, defaults: &[Value]) -> bool {
    let name = object::name(stored);
    auto_update(stored) == Some(true) && defaults.iter().all(|it| object::name(it) != name)
}

fn auto_update(object: &Value) -> Option<bool> {
    let value = object["metadata"]["annotations"][AUTO_UPDATE].as_str()?;
    gocompat::strconv::parse_bool(value.as_bytes()).ok()
}

fn object(kind: &str, name: &str, spec: Value) -> Value {
    json!({
        "apiVersion": "flowcontrol.apiserver.k8s.io/v1",
        "kind": kind,
        "metadata": {"name": name, "annotations": {AUTO_UPDATE: "true"}},
        "spec": spec,
    })
}

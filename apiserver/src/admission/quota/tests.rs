use api::quota::Evaluator;
use jiff::Timestamp;
use serde_json::json;

use super::*;
use crate::admission::fixture::{Cluster, TestRequest, creates_pod, rejection, request_for};

fn now() -> Timestamp {
    "2026-01-01T00:00:00Z".parse().unwrap()
}

fn quota(hard: Value, used: Value) -> Value {
    json!({
        "metadata": {"name": "q", "namespace": "n", "resourceVersion": "7"},
        "spec": {"hard": hard},
        "status": {"hard": hard, "used": used},
    })
}

fn pod(requests: Value, limits: Value) -> Value {
    json!({"metadata": {"name": "x"}, "spec": {"containers": [
        {"name": "c", "resources": {"requests": requests, "limits": limits}},
    ]}})
}

fn bare() -> Value {
    pod(json!({}), json!({}))
}

fn charged(request: &TestRequest, object: &Value, quota: &Value) -> Result<Vec<Charge>> {
    charge(
        &request.request(),
        object,
        std::slice::from_ref(quota),
        &Cluster::default(),
        now(),
    )
}

fn why(request: &TestRequest, object: &Value, quota: &Value) -> String {
    let text = rejection(charged(request, object, quota)).1;
    let (_, why) = text.split_once(" is forbidden: ").unwrap();
    why.to_owned()
}

#[test]
fn charge_updates_the_status_of_the_evaluated_quota() {
    let quota = quota(
        json!({"pods": "3", "requests.cpu": "1"}),
        json!({"pods": "1", "requests.cpu": "200m"}),
    );
    let pod = pod(json!({"cpu": "300m"}), json!({}));
    let charges = charged(&creates_pod(), &pod, &quota).unwrap();
    let expected = Charge {
        namespace: "n".into(),
        name: "q".into(),
        resource_version: "7".into(),
        status: json!({
            "hard": {"pods": "3", "requests.cpu": "1"},
            "used": {"pods": "2", "requests.cpu": "500m"},
        }),
    };
    assert_eq!(charges, [expected]);
}

#[test]
fn exceeded_quota_reports_requested_used_and_limited() {
    let full = quota(json!({"pods": "2"}), json!({"pods": "2"}));
    assert_eq!(
        why(&creates_pod(), &bare(), &full),
        "exceeded quota: q, requested: pods=1, used: pods=2, limited: pods=2"
    );
    let small = quota(
        json!({"pods": "9", "requests.cpu": "1", "limits.memory": "1Gi"}),
        json!({"pods": "1", "requests.cpu": "600m", "limits.memory": "512Mi"}),
    );
    let big = pod(json!({"cpu": "500m"}), json!({"memory": "1Gi"}));
    assert_eq!(
        why(&creates_pod(), &big, &small),
        "exceeded quota: q, requested: limits.memory=1Gi,requests.cpu=500m, used: \
         limits.memory=512Mi,requests.cpu=600m, limited: limits.memory=1Gi,requests.cpu=1"
    );
}

#[test]
fn tracked_resources_must_be_specified() {
    let quota = quota(
        json!({"limits.cpu": "2", "requests.memory": "1Gi"}),
        json!({"limits.cpu": "0", "requests.memory": "0"}),
    );
    let mut pod = pod(json!({"memory": "1Mi"}), json!({}));
    pod["spec"]["initContainers"] = json!([{"name": "i"}]);
    assert_eq!(
        why(&creates_pod(), &pod, &quota),
        "failed quota: q: must specify limits.cpu for: c,i; requests.memory for: i"
    );
    pod["spec"]["resources"] = json!({"limits": {"cpu": "1"}});
    assert!(charged(&creates_pod(), &pod, &quota).is_ok());
}

#[test]
fn rejects_while_usage_is_unknown() {
    let quota = quota(
        json!({"pods": "2", "count/pods": "3"}),
        json!({"pods": "1"}),
    );
    assert_eq!(
        why(&creates_pod(), &bare(), &quota),
        "status unknown for quota: q, resources: count/pods,pods"
    );
}

#[test]
fn dry_runs_and_untracked_objects_are_not_charged() {
    let some = quota(json!({"pods": "2"}), json!({"pods": "1"}));
    let mut dry = creates_pod();
    dry.is_dry = true;
    assert_eq!(charged(&dry, &bare(), &some).unwrap(), []);
    let full = quota(json!({"pods": "2"}), json!({"pods": "2"}));
    assert!(charged(&dry, &bare(), &full).is_err());
    let event = request_for(Operation::Create, "", "events", "Event");
    let counted = quota(json!({"count/events": "0"}), json!({"count/events": "0"}));
    assert_eq!(charged(&event, &json!({}), &counted).unwrap(), []);
    let other = quota(json!({"services": "0"}), json!({"services": "0"}));
    assert_eq!(charged(&creates_pod(), &bare(), &other).unwrap(), []);
    let cluster = request_for(Operation::Create, "", "nodes", "Node").within("");
    assert_eq!(charged(&cluster, &json!({}), &some).unwrap(), []);
}

#[test]
fn objects_of_any_kind_are_counted_by_their_resource() {
    let name = "count/deployments.apps";
    let full = quota(json!({name: "1"}), json!({name: "1"}));
    let request = request_for(Operation::Create, "apps", "deployments", "Deployment");
    assert_eq!(
        why(&request, &json!({}), &full),
        "exceeded quota: q, requested: count/deployments.apps=1, used: count/deployments.apps=1, \
         limited: count/deployments.apps=1"
    );
    let secrets = quota(json!({"secrets": "1"}), json!({"secrets": "0"}));
    let request =
        crate::admission::fixture::request_for(Operation::Create, "", "secrets", "Secret");
    let charges = charged(&request, &json!({}), &secrets).unwrap();
    assert_eq!(charges[0].status["used"], json!({"secrets": "1"}));
}

#[test]
fn update_is_charged_for_the_increase() {
    let service = |kind: &str, ports: usize| {
        let ports = vec![json!({"port": 1}); ports];
        json!({
            "metadata": {"name": "x", "resourceVersion": "1"},
            "spec": {"type": kind, "ports": ports},
        })
    };
    let hard = json!({"services": "1", "services.nodeports": "2", "services.loadbalancers": "1"});
    let used = json!({"services": "1", "services.nodeports": "1", "services.loadbalancers": "0"});
    let quota = quota(hard, used);
    let update = |old| request_for(Operation::Update, "", "services", "Service").over(old);
    let charges = charged(
        &update(service("NodePort", 1)),
        &service("LoadBalancer", 2),
        &quota,
    );
    let expected =
        json!({"services": "1", "services.nodeports": "2", "services.loadbalancers": "1"});
    assert_eq!(charges.unwrap()[0].status["used"], expected);
    let fewer = charged(
        &update(service("NodePort", 1)),
        &service("ClusterIP", 1),
        &quota,
    );
    assert_eq!(fewer.unwrap(), []);
    assert_eq!(
        why(
            &update(service("ClusterIP", 3)),
            &service("NodePort", 3),
            &quota
        ),
        "exceeded quota: q, requested: services.nodeports=3, used: services.nodeports=1, limited: \
         services.nodeports=2"
    );
}

#[test]
fn pvcs_are_counted_by_storage_class_in_whole_bytes() {
    let names = [
        "requests.storage",
        "gold.storageclass.storage.k8s.io/requests.storage",
    ];
    let quota = quota(
        json!({names[0]: "10Gi", names[1]: "1Gi"}),
        json!({names[0]: "0", names[1]: "0"}),
    );
    let kind = "PersistentVolumeClaim";
    let request = request_for(Operation::Create, "", "persistentvolumeclaims", kind);
    let claim = |class: &str| {
        json!({"spec": {
            "storageClassName": class, "resources": {"requests": {"storage": "2Gi"}},
        }})
    };
    let charges = charged(&request, &claim("silver"), &quota).unwrap();
    assert_eq!(
        charges[0].status["used"],
        json!({names[0]: "2Gi", names[1]: "0"})
    );
    assert_eq!(
        why(&request, &claim("gold"), &quota),
        format!(
            "exceeded quota: q, requested: {0}=2Gi, used: {0}=0, limited: {0}=1Gi",
            names[1]
        )
    );
    let used = Evaluator::VolumeClaims.usage(
        &json!({"spec": {"resources": {"requests": {"storage": "1500m"}}}}),
        now(),
    );
    assert_eq!(used["requests.storage"].to_string(), "2");
}

fn scoped(scopes: Value, selector: Value) -> Value {
    let mut quota = quota(json!({"pods": "1"}), json!({"pods": "1"}));
    quota["spec"]["scopes"] = scopes;
    quota["spec"]["scopeSelector"] = json!({"matchExpressions": selector});
    quota
}

fn counts(quota: &Value, pod: &Value) -> bool {
    charged(&creates_pod(), pod, quota).is_err()
}

#[test]
fn scopes_select_pods() {
    let scope = |name: &str| scoped(json!([name]), json!([]));
    let requesting = pod(json!({"cpu": "1"}), json!({}));
    assert!(counts(&scope("BestEffort"), &bare()));
    assert!(!counts(&scope("BestEffort"), &requesting));
    assert!(counts(&scope("NotBestEffort"), &requesting));
    assert!(!counts(&scope("NotBestEffort"), &bare()));
    let mut terminating = bare();
    terminating["spec"]["activeDeadlineSeconds"] = 0.into();
    assert!(counts(&scope("Terminating"), &terminating));
    assert!(!counts(&scope("NotTerminating"), &terminating));
    assert!(counts(&scope("NotTerminating"), &bare()));
    let mut near = bare();
    let term = json!({"podAffinityTerm": {"namespaceSelector": {}}});
    near["spec"]["affinity"]["podAntiAffinity"] =
        json!({"preferredDuringSchedulingIgnoredDuringExecution": [term]});
    assert!(counts(&scope("CrossNamespacePodAffinity"), &near));
    assert!(!counts(&scope("CrossNamespacePodAffinity"), &bare()));
    let both = scoped(json!(["BestEffort", "Terminating"]), json!([]));
    assert!(counts(&both, &terminating));
    assert!(!counts(&both, &bare()));
}

#[test]
fn scopes_select_by_priority_class() {
    let scope = |operator: &str, values: Value| {
        let term = json!({"scopeName": "PriorityClass", "operator": operator, "values": values});
        scoped(json!([]), json!([term]))
    };
    let mut high = bare();
    high["spec"]["priorityClassName"] = "high".into();
    for (operator, values, of_high, of_none) in [
        ("Exists", json!([]), true, false),
        ("DoesNotExist", json!([]), false, true),
        ("In", json!(["high", "x"]), true, false),
        ("In", json!(["low"]), false, false),
        ("NotIn", json!(["high"]), false, true),
        ("NotIn", json!(["low"]), true, true),
    ] {
        let quota = scope(operator, values);
        assert_eq!(counts(&quota, &high), of_high, "{operator}");
        assert_eq!(counts(&quota, &bare()), of_none, "{operator}");
    }
}

#[test]
fn setting_a_deadline_moves_a_pod_to_the_terminating_scope() {
    let mut old = bare();
    old["metadata"]["resourceVersion"] = "1".into();
    let mut new = old.clone();
    new["spec"]["activeDeadlineSeconds"] = 5.into();
    let update = request_for(Operation::Update, "", "pods", "Pod").over(old);
    let full = scoped(json!(["Terminating"]), json!([]));
    assert!(charged(&update, &new, &full).is_err());
    let same = scoped(json!(["NotTerminating"]), json!([]));
    assert_eq!(charged(&update, &new, &same).unwrap(), []);
}

#[test]
fn a_device_is_charged_once_under_each_name_of_its_class() {
    const GROUP: &str = "resource.k8s.io";
    let amounts = |explicit: &str, implicit: &str| json!({"requests.example.com/gpu": explicit, "requests.deviceclass.resource.kubernetes.io/gpu": implicit});
    let quotas = [quota(amounts("9", "9"), amounts("2", "0"))];
    let creation = || request_for(Operation::Create, GROUP, "resourceclaims", "ResourceClaim");
    let used_by = |request: TestRequest, claim: &Value, cluster: &Cluster| {
        let charges = charge(&request.request(), claim, &quotas, cluster, now());
        charges.unwrap()[0].status["used"].clone()
    };
    let used = |claim: &Value, cluster: &Cluster| {
        used_by(
            creation().may(|it| it.resource == "bindings"),
            claim,
            cluster,
        )
    };
    let class =
        json!({"metadata": {"name": "gpu"}, "spec": {"extendedResourceName": "example.com/gpu"}});
    let mut owner = pod(json!({"example.com/gpu": "2"}), json!({}));
    owner["metadata"]["namespace"] = "n".into();
    let cluster = Cluster::default()
        .with(GROUP, "deviceclasses", class)
        .with("", "pods", owner);
    let devices = json!({"deviceClassName": "gpu", "allocationMode": "ExactCount", "count": 2});
    let mut claim = json!({"spec": {"devices": {"requests": [{"exactly": devices}]}}});
    assert_eq!(used(&claim, &cluster), amounts("4", "2"));

    claim["metadata"] = json!({
        "namespace": "n",
        "annotations": {"resource.kubernetes.io/extended-resource-claim": "true"},
        "ownerReferences": [{"apiVersion": "v1", "kind": "Pod", "name": "x", "controller": true}],
    });
    assert_eq!(used(&claim, &cluster), amounts("2", "2"));
    assert_eq!(used_by(creation(), &claim, &cluster), amounts("4", "2"));
    // The pod's request covers only one claim.
    let cluster = cluster.with(GROUP, "resourceclaims", claim.clone());
    assert_eq!(used(&claim, &cluster), amounts("4", "2"));
}

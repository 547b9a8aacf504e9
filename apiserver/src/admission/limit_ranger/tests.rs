use serde_json::json;

use super::*;
use crate::admission::fixture::{Cluster, creates_pod, rejection, request_for};

fn cluster(limits: Value) -> Cluster {
    let range = json!({
        "metadata": {"name": "r", "namespace": "n"},
        "spec": {"limits": limits},
    });
    Cluster::default().with("", "limitranges", range)
}

fn pod(requests: Value, limits: Value) -> Value {
    json!({"metadata": {"name": "x"}, "spec": {"containers": [
        {"name": "c", "resources": {"requests": requests, "limits": limits}},
    ]}})
}

fn validated(limit: Value, pod: &Value) -> Result<()> {
    creates_pod().validate(&LimitRanger, pod, &cluster(json!([limit])))
}

fn why(limit: Value, pod: &Value) -> String {
    let text = rejection(validated(limit, pod)).1;
    let start = "pods \"x\" is forbidden: ";
    text.strip_prefix(start).unwrap().to_owned()
}

#[test]
fn sets_container_defaults_and_annotates_the_pod() {
    let limit = json!({
        "type": "Container",
        "defaultRequest": {"cpu": "100m", "memory": "1Gi"},
        "default": {"cpu": "200m"},
    });
    let pod = json!({"metadata": {"name": "x"}, "spec": {
        "initContainers": [{"name": "i", "resources": {"requests": {"memory": "2Gi"}}}],
        "containers": [{"name": "c"}, {"name": "d", "resources": {
            "requests": {"cpu": "1", "memory": "1Gi"}, "limits": {"cpu": "1"},
        }}],
    }});
    let admitted = creates_pod().admit(&LimitRanger, pod, &cluster(json!([limit])));
    let admitted = admitted.unwrap();
    assert_eq!(
        admitted["spec"]["containers"][0]["resources"],
        json!({"requests": {"cpu": "100m", "memory": "1Gi"}, "limits": {"cpu": "200m"}})
    );
    assert_eq!(
        admitted["spec"]["initContainers"][0]["resources"],
        json!({"requests": {"cpu": "100m", "memory": "2Gi"}, "limits": {"cpu": "200m"}})
    );
    assert_eq!(
        admitted["metadata"]["annotations"]["kubernetes.io/limit-ranger"],
        "LimitRanger plugin set: cpu, memory request for container c; cpu limit for container c; cpu \
         request for init container i; cpu limit for init container i"
    );
}

#[test]
fn adds_no_annotation_without_defaults() {
    let bare = json!({"metadata": {"name": "x"}, "spec": {"containers": [{"name": "c"}]}});
    let limit = json!({"type": "Container", "max": {"cpu": "1"}});
    let admitted = creates_pod().admit(&LimitRanger, bare.clone(), &cluster(json!([limit])));
    assert_eq!(admitted.unwrap(), bare);
}

#[test]
fn rejects_values_below_min() {
    let limit = json!({"type": "Container", "min": {"cpu": "100m"}});
    assert_eq!(
        why(limit.clone(), &pod(json!({}), json!({}))),
        "minimum cpu usage per Container is 100m.  No request is specified"
    );
    assert_eq!(
        why(limit.clone(), &pod(json!({"cpu": "50m"}), json!({}))),
        "minimum cpu usage per Container is 100m, but request is 50m"
    );
    assert_eq!(
        why(
            limit.clone(),
            &pod(json!({"cpu": "100m"}), json!({"cpu": "99m"}))
        ),
        "minimum cpu usage per Container is 100m, but limit is 99m"
    );
    let enough = pod(json!({"cpu": "0.1"}), json!({}));
    assert!(validated(limit, &enough).is_ok());
}

#[test]
fn rejects_values_above_max() {
    let limit = json!({"type": "Container", "max": {"memory": "1Gi"}});
    assert_eq!(
        why(limit.clone(), &pod(json!({"memory": "1Gi"}), json!({}))),
        "maximum memory usage per Container is 1Gi.  No limit is specified"
    );
    assert_eq!(
        why(limit.clone(), &pod(json!({}), json!({"memory": "2Gi"}))),
        "maximum memory usage per Container is 1Gi, but limit is 2Gi"
    );
    assert_eq!(
        why(
            limit.clone(),
            &pod(json!({"memory": "2Gi"}), json!({"memory": "1Gi"}))
        ),
        "maximum memory usage per Container is 1Gi, but request is 2Gi"
    );
}

#[test]
fn rejects_excessive_limit_to_request_ratio() {
    let limit = json!({"type": "Container", "maxLimitRequestRatio": {"cpu": "1500m"}});
    let start = "cpu max limit to request ratio per Container is 1500m";
    let message_for = |requests, limits| why(limit.clone(), &pod(requests, limits));
    assert_eq!(
        message_for(json!({}), json!({"cpu": "1"})),
        format!("{start}, but no request is specified or request is 0")
    );
    assert_eq!(
        message_for(json!({"cpu": "1"}), json!({"cpu": "0"})),
        format!("{start}, but no limit is specified or limit is 0")
    );
    assert_eq!(
        message_for(json!({"cpu": "300m"}), json!({"cpu": "1"})),
        format!("{start}, but provided ratio is 3.333333")
    );
    let narrow = pod(json!({"cpu": "1"}), json!({"cpu": "1500m"}));
    assert!(validated(limit, &narrow).is_ok());
}

#[test]
fn a_pod_is_the_sum_of_its_containers() {
    let limit = json!({"type": "Pod", "max": {"cpu": "2"}});
    let pod = json!({"metadata": {"name": "x"}, "spec": {
        "initContainers": [{"name": "i", "resources": {"limits": {"cpu": "3"}}}],
        "containers": [
            {"name": "a", "resources": {"limits": {"cpu": "1500m"}}},
            {"name": "b", "resources": {"limits": {"cpu": "1"}}},
        ],
    }});
    let text = "maximum cpu usage per Pod is 2, but limit is ";
    assert_eq!(why(limit.clone(), &pod), format!("{text}3"));
    let mut small = pod.clone();
    small["spec"]["initContainers"] = json!([]);
    assert_eq!(why(limit.clone(), &small), format!("{text}2500m"));
    small["spec"]["resources"] = json!({"limits": {"cpu": "2"}});
    assert!(validated(limit, &small).is_ok());
}

#[test]
fn reports_all_violations() {
    let limit = json!({"type": "Container", "min": {"cpu": "1"}, "max": {"memory": "1Gi"}});
    assert_eq!(
        why(limit, &pod(json!({}), json!({}))),
        "[minimum cpu usage per Container is 1.  No request is specified, maximum memory usage per \
         Container is 1Gi.  No limit is specified]"
    );
}

#[test]
fn limits_pvc_storage_requests() {
    let limit = json!([{
        "type": "PersistentVolumeClaim", "min": {"storage": "1Gi"}, "max": {"storage": "2Gi"},
    }]);
    let kind = "PersistentVolumeClaim";
    let request = request_for(Operation::Update, "", "persistentvolumeclaims", kind);
    let check = |size: &str| {
        let claim = json!({"spec": {"resources": {"requests": {"storage": size}}}});
        request.validate(&LimitRanger, &claim, &cluster(limit.clone()))
    };
    assert!(check("1536Mi").is_ok());
    assert!(check("1073741823.9999").is_err());
    let start = "persistentvolumeclaims \"x\" is forbidden: ";
    assert_eq!(
        rejection(check("3Gi")).1,
        format!(
            "{start}maximum storage usage per PersistentVolumeClaim is 2Gi, but request is 3Gi"
        )
    );
    assert_eq!(
        rejection(check("1Mi")).1,
        format!(
            "{start}minimum storage usage per PersistentVolumeClaim is 1Gi, but request is 1Mi"
        )
    );
}

#[test]
fn checks_existing_pods_only_on_resize() {
    let limits = json!([{"type": "Container", "max": {"cpu": "1"}}]);
    let big = pod(json!({}), json!({"cpu": "2"}));
    let update = || request_for(Operation::Update, "", "pods", "Pod");
    let check = |request: &crate::admission::fixture::TestRequest| {
        request.validate(&LimitRanger, &big, &cluster(limits.clone()))
    };
    assert!(check(&update()).is_ok());
    assert!(check(&update().subresource("resize")).is_err());
    let terminating = json!({"metadata": {"deletionTimestamp": "2026-01-01T00:00:00Z"}});
    assert!(check(&update().subresource("resize").over(terminating)).is_ok());
    assert!(check(&creates_pod().within("other")).is_ok());
}

#[test]
fn an_update_may_keep_what_a_tightened_range_forbids() {
    let max = json!({"storage": "1Gi", "cpu": "2", "memory": "1Gi"});
    let types = ["PersistentVolumeClaim", "Container", "Pod"];
    let cluster = cluster(json!(types.map(|it| json!({"type": it, "max": max}))));
    let update = |resource, kind, subresource, old: Value, new: Value| {
        let request = request_for(Operation::Update, "", resource, kind);
        let request = request.subresource(subresource).over(old);
        request.validate(&LimitRanger, &new, &cluster).is_ok()
    };

    let claim = |size| json!({"spec": {"resources": {"requests": {"storage": size}}}});
    let kind = "PersistentVolumeClaim";
    let grows = |size| {
        update(
            "persistentvolumeclaims",
            kind,
            "",
            claim("2Gi"),
            claim(size),
        )
    };
    assert!(grows("2048Mi"));
    assert!(!grows("3Gi"));

    let sized = |cpu, memory| pod(json!({}), json!({"cpu": cpu, "memory": memory}));
    let resizes = |cpu, memory| {
        update(
            "pods",
            "Pod",
            "resize",
            sized("1", "2Gi"),
            sized(cpu, memory),
        )
    };
    assert!(resizes("2", "2Gi"));
    assert!(!resizes("3", "2Gi"));
    assert!(!resizes("1", "3Gi"));
}

use k8s_openapi::api::core::v1::Pod;
use serde_json::json;

use super::*;
use crate::object::Object as _;

fn set(scaled: &str, deleted: &str) -> StatefulSet {
    serde_json::from_value(json!({
        "metadata": {"name": "s", "namespace": "n", "uid": "set"},
        "spec": {"replicas": 2, "selector": {"matchLabels": {"a": "b"}}, "serviceName": "s", "template": {},
                 "persistentVolumeClaimRetentionPolicy": {"whenScaled": scaled, "whenDeleted": deleted},
                 "volumeClaimTemplates": [{"metadata": {"name": "data"}}]},
    }))
    .unwrap()
}

#[test]
fn claim_owners_follow_the_retention_policy() {
    let pod = |name: &str| -> Pod {
        serde_json::from_value(json!({"metadata": {"name": name, "uid": name}})).unwrap()
    };
    for (scaled, deleted, name, expected) in [
        ("Retain", "Retain", "s-0", None),
        ("Retain", "Delete", "s-0", Some("set")),
        ("Retain", "Delete", "s-2", Some("set")),
        ("Delete", "Retain", "s-0", None),
        ("Delete", "Retain", "s-2", Some("s-2")),
        ("Delete", "Delete", "s-2", Some("s-2")),
    ] {
        let (set, pod) = (set(scaled, deleted), pod(name));
        let claim = for_pod(&set, pod.metadata()).remove(0);
        assert_eq!(claim.name_any(), format!("data-{name}"));
        assert_eq!(claim.labels()["a"], "b");
        let owner = claim
            .owner_references()
            .first()
            .map(|owner| owner.uid.clone());
        assert_eq!(owner.as_deref(), expected, "{scaled} {deleted} {name}");
        assert_eq!(with_retention_owner(&set, pod.metadata(), &claim), None);
        let other = self::set("Retain", "Retain");
        assert_eq!(
            with_retention_owner(&other, pod.metadata(), &claim).is_some(),
            expected.is_some()
        );
    }
}

use super::*;

#[test]
fn pods_use_claims_while_they_are_on_a_node() {
    let volumes = json!([{"name": "a", "persistentVolumeClaim": {"claimName": "data"}},
                         {"name": "b", "ephemeral": {}}, {"name": "c", "emptyDir": {}}]);
    for (node, phase, expected) in [
        ("", "Pending", vec![]),
        ("n", "Running", vec!["data", "p-b"]),
        ("n", "Succeeded", vec!["data"]),
    ] {
        let pod = json!({"metadata": {"name": "p", "uid": "u"}, "status": {"phase": phase},
                         "spec": {"nodeName": node, "containers": [], "volumes": volumes}});
        let pod = PodSummary::from_json(&pod);
        let is_used = |name: &str, uid: &str| {
            let owners = json!([{"uid": uid, "controller": true}]);
            let claim = json!({"metadata": {"name": name, "ownerReferences": owners}});
            uses(&pod, &serde_json::from_value(claim).unwrap())
        };
        let mut used = vec!["data", "p-b", "p-c"];
        used.retain(|name| is_used(name, "u"));
        assert_eq!(used, expected, "{node} {phase}");
        assert!(!is_used("p-b", "another"));
    }
}

#[test]
fn a_claim_uses_the_attributes_classes_of_its_spec_and_status() {
    let modification = json!({"status": "Pending", "targetVolumeAttributesClassName": "c"});
    let status =
        json!({"currentVolumeAttributesClassName": "b", "modifyVolumeStatus": modification});
    let claim = json!({"spec": {"volumeAttributesClassName": "a"}, "status": status});
    let claim = serde_json::from_value(claim).unwrap();
    assert_eq!(
        Vec::from_iter(attributes_class::of_claim(&claim)),
        ["a", "b", "c"]
    );
}

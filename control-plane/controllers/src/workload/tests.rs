use k8s_openapi::api::apps::v1::{Deployment, ReplicaSet};

use super::*;

fn spec(container: &str) -> String {
    format!(
        r#"{{"template":{{"spec":{{"containers":[{container}]}}}},"selector":{{}},"replicas":2}}"#
    )
}

fn workload(container: &str) -> Workload<ReplicaSet> {
    let json = format!(
        r#"{{"metadata":{{"name":"s"}},"spec":{}}}"#,
        spec(container)
    );
    Workload::decode(&json, &Interner::default()).unwrap()
}

#[test]
fn the_pod_spec_is_decoded_on_demand() {
    let set = workload(r#"{"name":"c"}"#);
    assert_eq!(set.outline.spec.replicas, Some(2));
    assert_eq!(set.outline.spec.template.as_ref().unwrap().spec, None);
    assert_eq!(set.pod_spec().unwrap().unwrap().containers[0].name, "c");
    let error = workload("1").pod_spec().unwrap_err().to_string();
    assert!(
        error.starts_with("ReplicaSet s cannot be decoded"),
        "{error}"
    );
}

#[test]
fn pod_specs_are_compared_by_their_known_fields() {
    let set = workload(r#"{"name":"c","image":"i"}"#);
    assert!(set.has_same_pod_spec(&workload(r#"{"image":"i","name":"c","future":1}"#)));
    assert!(!set.has_same_pod_spec(&workload(r#"{"name":"c","image":"j"}"#)));
    assert!(!workload("1").has_same_pod_spec(&workload("2")));
}

#[test]
fn a_status_is_sent_with_the_spec_as_it_was_received() {
    let container = r#"{"name":"c","future":1}"#;
    let set = workload(container);
    let mut changed = ReplicaSet::clone(&set.outline);
    changed.status.get_or_insert_default().replicas = 7;
    let json = set.encode_with_spec(&changed).unwrap();
    assert!(json.contains(&spec(container)), "{json}");
    let sent: ReplicaSet = serde_json::from_str(&json).unwrap();
    assert_eq!(sent.status, changed.status);
}

#[test]
fn a_deployment_shares_the_pod_spec_with_its_replica_set() {
    let interner = Interner::default();
    let json = format!(r#"{{"metadata":{{}},"spec":{}}}"#, spec(r#"{"name":"c"}"#));
    let deployment = Workload::<Deployment>::decode(&json, &interner).unwrap();
    let set = Workload::<ReplicaSet>::decode(&json.replace('2', "3"), &interner).unwrap();
    assert!(std::ptr::eq(
        deployment.pod_spec_json().unwrap(),
        set.pod_spec_json().unwrap()
    ));
}

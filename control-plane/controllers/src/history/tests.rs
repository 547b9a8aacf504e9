use k8s_openapi::api::apps::v1::DaemonSet;

use super::*;

#[test]
fn a_revision_holds_its_template_as_a_patch() {
    let owner: DaemonSet =
        serde_json::from_value(json!({"metadata": {"name": "d", "uid": "u"}})).unwrap();
    let wanted: PodTemplateSpec = serde_json::from_value(json!({
        "metadata": {"labels": {"a": "b"}}, "spec": {"containers": [{"name": "c", "image": "i"}]}}))
    .unwrap();
    let revision = revision(&owner, &wanted, None, 3, HASH);
    assert_eq!(revision.name_any(), format!("d-{}", hash(&revision)));
    assert_eq!(revision.labels()["a"], "b");
    assert_eq!(revision.data.0["spec"]["template"]["$patch"], "replace");
    assert!(template::is_same(&stored(&revision).unwrap(), &wanted));
}

use super::super::schema::{tests::cron_tab, version};
use super::*;

#[test]
fn to_a_scale_and_back() {
    let definition = cron_tab();
    let paths = ScalePaths::of_version(version(&definition, "v1").unwrap()).unwrap();
    let mut object = json!({
        "metadata": {"name": "a", "namespace": "b", "labels": {"x": "y"}},
        "spec": {"replicas": 3}, "status": {"replicas": 2, "labelSelector": "a=b"}
    });
    let (mut scale, present) = paths.read(&object).unwrap();
    assert!(present);
    assert_eq!(
        scale,
        json!({
            "apiVersion": "autoscaling/v1", "kind": "Scale",
            "metadata": {"name": "a", "namespace": "b"},
            "spec": {"replicas": 3}, "status": {"replicas": 2, "selector": "a=b"}
        })
    );
    scale["spec"]["replicas"] = 5.into();
    scale["metadata"]["resourceVersion"] = "7".into();
    paths.write(&mut object, &scale).unwrap();
    assert_eq!(object["spec"]["replicas"], 5);
    assert_eq!(object["metadata"]["resourceVersion"], "7");
}

#[test]
fn missing_and_mistyped_replicas() {
    let definition = cron_tab();
    let paths = ScalePaths::of_version(version(&definition, "v1").unwrap()).unwrap();
    let mut object = json!({"metadata": {"name": "a"}});
    let scale = paths.read_for_update(&object).unwrap();
    assert_eq!(
        paths.write(&mut object, &scale).unwrap_err().to_string(),
        r#"the spec replicas field ".spec.replicas" cannot be empty"#
    );
    paths
        .write(&mut object, &json!({"spec": {"replicas": 1}}))
        .unwrap();
    assert_eq!(object["spec"]["replicas"], 1);
    let invalid = json!({"spec": {"replicas": "x"}});
    assert_eq!(
        paths.read(&invalid).unwrap_err().to_string(),
        ".spec.replicas accessor error: x is of the type string, expected int64"
    );
}

use super::*;

#[test]
fn paths_follow_group_and_scope() {
    let pods = Resource::core("pods", "Pod", true);
    assert_eq!(pods.collection(""), "/api/v1/pods");
    assert_eq!(pods.collection("a"), "/api/v1/namespaces/a/pods");
    assert_eq!(pods.object("a", "b"), "/api/v1/namespaces/a/pods/b");
    let roles = Resource {
        group: "rbac.authorization.k8s.io".to_owned(),
        ..Resource::core("clusterroles", "ClusterRole", false)
    };
    assert_eq!(
        roles.object("ignored", "system:a/b%"),
        "/apis/rbac.authorization.k8s.io/v1/clusterroles/system:a%2Fb%25"
    );
}

#[test]
fn delete_options_have_preconditions() {
    let none = delete_options(Propagation::Background, "", "");
    assert_eq!(none.get("preconditions"), None);
    assert_eq!(none["propagationPolicy"], "Background");
    let both = delete_options(Propagation::Orphan, "u", "7");
    assert_eq!(
        both["preconditions"],
        json!({"uid": "u", "resourceVersion": "7"})
    );
}

#[test]
fn absent_fields_are_empty() {
    let object = json!({"metadata": {"name": "a", "finalizers": ["x"]}});
    assert_eq!(text(&object, "/metadata/name"), "a");
    assert_eq!(text(&object, "/metadata/finalizers"), "");
    assert_eq!(text(&object, "/spec/x"), "");
    assert_eq!(array(&object, "/metadata/finalizers").len(), 1);
    assert!(array(&object, "/metadata/name").is_empty());
}

#[tokio::test]
async fn a_deep_object_fails_neither_a_list_nor_its_deletion() {
    use crate::mock::{self, Reply};

    mock::warnings();
    let nested = format!("{}{}", "[".repeat(500), "]".repeat(500));
    let deep = format!(r#"{{"metadata":{{"name":"deep"}},"spec":{nested}}}"#);
    let client = mock::client(move |request| match request.uri().path() {
        "/things" => Reply::Body(200, format!(r#"{{"items":[{deep},{{"spec":1}}]}}"#)),
        _ => Reply::Body(200, deep.clone()),
    });
    let reduced = json!({"metadata": {"name": "deep"}});
    let deleted = delete(&client, "/things/deep", &json!({})).await;
    assert_eq!(deleted.unwrap(), reduced);
    let listed = list(&client, "/things").await;
    assert_eq!(listed.unwrap(), [reduced, json!({"spec": 1})]);
    // A reduced object must never be written back.
    let error = edit(&client, "/things/deep", |_| Ok(true)).await;
    assert!(error.unwrap_err().to_string().contains("/things/deep"));
    let warnings = mock::warnings();
    assert!(
        warnings.len() == 1 && warnings[0].contains("deep"),
        "{warnings:?}"
    );
}

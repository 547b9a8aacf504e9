use serde_json::json;

use super::*;
use crate::admission::fixture::{Cluster, creates_pod, namespace, rejection, request_for};
use crate::admission::request::Operation;

const PLUGIN: NamespaceLifecycle = NamespaceLifecycle;

fn terminating() -> Cluster {
    let mut terminating = namespace("n", json!({}));
    terminating["status"]["phase"] = "Terminating".into();
    Cluster::default().with("", "namespaces", terminating)
}

#[test]
fn rejects_create_in_terminating_namespace() {
    let outcome = creates_pod().admit(&PLUGIN, json!({}), &terminating());
    let status = outcome.unwrap_err();
    assert_eq!(status.code, 403);
    assert_eq!(
        status.message,
        "pods \"x\" is forbidden: unable to create new content in namespace n because it is being \
         terminated"
    );
    let details = status.details.unwrap();
    assert_eq!(details.causes.len(), 1);
    assert_eq!(details.causes[0].reason, "NamespaceTerminating");
    assert_eq!(details.causes[0].message, "namespace n is being terminated");
    assert_eq!(details.causes[0].field, "metadata.namespace");
}

#[test]
fn rejects_create_in_missing_namespace() {
    let outcome = creates_pod().admit(&PLUGIN, json!({}), &Cluster::default());
    let expected = (404, "namespaces \"n\" not found".to_owned());
    assert_eq!(rejection(outcome), expected);
}

#[test]
fn allows_update_and_delete_of_existing_objects() {
    for operation in [Operation::Update, Operation::Delete] {
        let request = request_for(operation, "", "pods", "Pod");
        assert!(request.admit(&PLUGIN, json!({}), &terminating()).is_ok());
    }
}

#[test]
fn ignores_reviews_and_cluster_scoped_resources() {
    let none = Cluster::default();
    let review = request_for(
        Operation::Create,
        "authorization.k8s.io",
        "localsubjectaccessreviews",
        "LocalSubjectAccessReview",
    );
    assert!(review.admit(&PLUGIN, json!({}), &none).is_ok());
    let node = request_for(Operation::Create, "", "nodes", "Node").within("");
    assert!(node.admit(&PLUGIN, json!({}), &none).is_ok());
    let namespace = request_for(Operation::Create, "", "namespaces", "Namespace");
    assert!(namespace.admit(&PLUGIN, json!({}), &none).is_ok());
}

#[test]
fn system_namespaces_cannot_be_deleted() {
    for name in ["default", "kube-system", "kube-public"] {
        let request = request_for(Operation::Delete, "", "namespaces", "Namespace").named(name);
        let (code, text) = rejection(request.admit(&PLUGIN, json!(null), &Cluster::default()));
        assert_eq!(code, 403);
        assert_eq!(
            text,
            format!("namespaces \"{name}\" is forbidden: this namespace may not be deleted")
        );
    }
    let request = request_for(Operation::Delete, "", "namespaces", "Namespace").named("other");
    assert!(
        request
            .admit(&PLUGIN, json!(null), &Cluster::default())
            .is_ok()
    );
}

use serde_json::json;

use super::*;
use crate::admission::fixture::{Cluster, request_for};

fn chosen(ingress: Value) -> Value {
    let mark = json!({"ingressclass.kubernetes.io/is-default-class": "true"});
    let class = json!({"metadata": {"name": "c", "annotations": mark}});
    let other = json!({"metadata": {"name": "a"}});
    let cluster = Cluster::default()
        .with("networking.k8s.io", "ingressclasses", other)
        .with("networking.k8s.io", "ingressclasses", class);
    let request = request_for(
        Operation::Create,
        "networking.k8s.io",
        "ingresses",
        "Ingress",
    );
    let admitted = request.admit(&DefaultIngressClass, ingress, &cluster);
    admitted.unwrap()["spec"]["ingressClassName"].take()
}

#[test]
fn sets_default_class_only_if_unset() {
    assert_eq!(chosen(json!({"spec": {}})), "c");
    assert_eq!(chosen(json!({"spec": {"ingressClassName": "z"}})), "z");
    let old = json!({"metadata": {"annotations": {"kubernetes.io/ingress.class": "z"}}});
    assert!(chosen(old).is_null());
}

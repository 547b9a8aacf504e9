use serde_json::json;

use super::*;
use crate::admission::fixture::{Cluster, request_for};

#[test]
fn new_nodes_are_not_ready() {
    let request = request_for(Operation::Create, "", "nodes", "Node");
    let taint = json!({"key": "node.kubernetes.io/not-ready", "effect": "NoSchedule"});
    let admitted = request.admit(&TaintNodesByCondition, json!({}), &Cluster::default());
    let admitted = admitted.unwrap();
    assert_eq!(admitted["spec"]["taints"], json!([taint]));
    let again = request.admit(
        &TaintNodesByCondition,
        admitted.clone(),
        &Cluster::default(),
    );
    assert_eq!(again.unwrap(), admitted);
}

#[test]
fn taints_are_distinguished_by_effect() {
    let request = request_for(Operation::Create, "", "nodes", "Node");
    let other = json!({"key": "node.kubernetes.io/not-ready", "effect": "NoExecute"});
    let node = json!({"spec": {"taints": [other]}});
    let admitted = request.admit(&TaintNodesByCondition, node, &Cluster::default());
    assert_eq!(
        admitted.unwrap()["spec"]["taints"]
            .as_array()
            .unwrap()
            .len(),
        2
    );
}

#[test]
fn existing_nodes_are_not_tainted() {
    let request = request_for(Operation::Update, "", "nodes", "Node");
    let admitted = request.admit(&TaintNodesByCondition, json!({}), &Cluster::default());
    assert_eq!(admitted.unwrap(), json!({}));
}

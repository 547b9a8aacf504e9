//! Tests of writes that are retried or share a commit.

use std::collections::BTreeSet;

use futures::future::join_all;
use serde_json::json;

use super::CORE;
use crate::support::Client;

pub(super) async fn conflicting_puts_each_write_their_own_body(client: &Client) {
    let object = |value: usize| json!({"metadata": {"name": "contended"}, "data": {"a": value.to_string()}, "unknown": 1});
    client
        .post(&format!("{CORE}/configmaps"), &object(0))
        .await
        .ok();
    let path = &format!("{CORE}/configmaps/contended");
    join_all((1..=8).map(|value| async move {
        let response = client.put(path, &object(value)).await;
        assert_eq!(response.warnings().len(), 1);
        assert_eq!(response.ok()["data"], object(value)["data"]);
    }))
    .await;
}

pub(super) async fn node_leases_get_their_own_results_and_revisions(client: &Client) {
    const NODES: usize = 40;
    let revisions = join_all((0..NODES).map(|node| async move {
        let path =
            format!("/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/n{node}");
        let lease = json!({"metadata": {"name": format!("n{node}")}});
        let mut lease = client.put(&path, &lease).await.ok();
        lease["spec"]["holderIdentity"] = "a".into();
        let renewed = client.put(&path, &lease).await.ok();
        assert_eq!(client.put(&path, &lease).await.code, 409);
        assert_eq!(client.get(&path).await.ok(), renewed);
        renewed["metadata"]["resourceVersion"].to_string()
    }))
    .await;
    assert_eq!(BTreeSet::from_iter(revisions).len(), NODES);
}

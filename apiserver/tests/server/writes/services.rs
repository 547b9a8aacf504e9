//! The allocation of ClusterIPs and node ports.

use serde_json::{Value, json};

use super::{CORE, merge};
use crate::support::{Client, until};

fn node_port(name: &str, ip: &str, port: u16) -> Value {
    json!({
        "metadata": {"name": name},
        "spec": {"type": "NodePort", "clusterIP": ip, "ports": [{"port": 80, "nodePort": port}]},
    })
}

pub(super) async fn allocations_follow_the_service(client: &Client) {
    let (all, first) = (format!("{CORE}/services"), format!("{CORE}/services/first"));
    client
        .post(&all, &node_port("first", "10.96.0.20", 30020))
        .await
        .ok();
    let kept = client.put(&first, &node_port("first", "", 0)).await.ok();
    assert_eq!(kept["spec"]["clusterIPs"], json!(["10.96.0.20"]));
    assert_eq!(kept["spec"]["ports"][0]["nodePort"], 30020);

    // Neither failure keeps what it reserved, nor releases what it did not.
    let taken = client
        .post(&all, &node_port("second", "10.96.0.21", 30020))
        .await;
    assert!(
        taken
            .message()
            .ends_with("provided port is already allocated")
    );
    let mut invalid = node_port("second", "10.96.0.21", 30021);
    invalid["spec"]["sessionAffinity"] = "Sometimes".into();
    assert_eq!(client.post(&all, &invalid).await.code, 422);
    until("the reserved values are free again", async || {
        client
            .post(&all, &node_port("second", "10.96.0.21", 30021))
            .await
            .code
            == 201
    })
    .await;
    assert_eq!(
        client
            .put(&first, &node_port("first", "10.96.0.21", 0))
            .await
            .code,
        422
    );
    assert_eq!(
        client
            .post(&all, &node_port("third", "10.96.0.21", 0))
            .await
            .code,
        422
    );

    let external = json!({"spec": {"type": "ExternalName", "externalName": "example.com"}});
    let external = merge(client, &first, external).await;
    assert!(
        external["spec"]["clusterIPs"].is_null()
            && external["spec"]["ports"][0]["nodePort"].is_null()
    );
    until("the released values are free", async || {
        client
            .post(&all, &node_port("third", "10.96.0.20", 30020))
            .await
            .code
            == 201
    })
    .await;
}

pub(super) async fn a_rejected_service_is_not_charged(client: &Client) {
    let quotas = "/api/v1/namespaces/kube-public/resourcequotas";
    let hard = json!({"services": "5", "services.nodeports": "1", "services.loadbalancers": "1"});
    client
        .post(
            quotas,
            &json!({"metadata": {"name": "q"}, "spec": {"hard": hard}}),
        )
        .await
        .ok();
    let unused = json!({"services": "0", "services.nodeports": "0", "services.loadbalancers": "0"});
    merge(
        client,
        &format!("{quotas}/q/status"),
        json!({"status": {"hard": hard, "used": unused}}),
    )
    .await;
    let all = "/api/v1/namespaces/kube-public/services";
    let mut balancer = node_port("balancer", "", 0);
    balancer["spec"]["type"] = "LoadBalancer".into();
    let mut too_many = balancer.clone();
    too_many["spec"]["ports"] = json!([{"name": "a", "port": 1}, {"name": "b", "port": 2}]);
    until("admission knows the quota", async || {
        let response = client.post(&format!("{all}?dryRun=All"), &too_many).await;
        response.message().contains("exceeded quota")
    })
    .await;
    client.post(all, &node_port("port", "", 0)).await.ok();
    assert_eq!(client.post(all, &balancer).await.code, 403);
    assert_eq!(
        client
            .post(all, &node_port("duplicate", "10.96.0.1", 0))
            .await
            .code,
        422
    );
    let used = json!({"services": "1", "services.nodeports": "1", "services.loadbalancers": "0"});
    assert_eq!(
        client.get(&format!("{quotas}/q")).await.ok()["status"]["used"],
        used
    );
}

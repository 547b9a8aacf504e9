//! The Endpoints and EndpointSlices of Services.

use reconcile::call;
use serde_json::{Value, json};

use crate::cluster::Cluster;

pub(crate) async fn get_endpoints(cluster: &Cluster) {
    let services = "/api/v1/namespaces/default/services";
    let endpoints = "/api/v1/namespaces/default/endpoints";
    let slices = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices?labelSelector=kubernetes.io/service-name";
    cluster.kubectl("create deployment web --image=one --replicas=3");
    cluster.kubectl("expose deployment web --port=80 --target-port=8080");
    let ready = |slice: &Value| {
        let all = call::array(slice, "/endpoints");
        all.iter()
            .filter(|it| it["conditions"]["ready"] == true)
            .count()
    };
    let list = cluster
        .wait_for(&format!("{slices}=web"), |list| {
            ready(&list["items"][0]) == 3
        })
        .await;
    let slice = &list["items"][0];
    assert_eq!(
        slice["ports"],
        json!([{"name": "", "port": 8080, "protocol": "TCP"}])
    );
    assert_eq!(slice["metadata"]["ownerReferences"][0]["kind"], "Service");
    let endpoint = &slice["endpoints"][0];
    let node = call::text(endpoint, "/nodeName");
    assert_eq!(endpoint["zone"], format!("z-{node}"));
    let three = |it: &Value| call::array(it, "/subsets/0/addresses").len() == 3;
    cluster.wait_for(&format!("{endpoints}/web"), three).await;
    // Headless, with a name.
    let headless = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "headless"}, "spec": {
        "clusterIP": "None", "selector": {"app": "web"}}});
    cluster.create(services, headless).await;
    let label = "/metadata/labels/service.kubernetes.io~1headless";
    cluster
        .wait_for(&format!("{slices}=headless"), |list| {
            ready(&list["items"][0]) == 3 && list["items"][0].pointer(label).is_some()
        })
        .await;
    // Without a selector, the user writes the Endpoints.
    let free = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "free"}, "spec": {
        "ports": [{"port": 80}]}});
    cluster.create(services, free).await;
    let own = json!({"apiVersion": "v1", "kind": "Endpoints", "metadata": {"name": "free"}, "subsets": [
        {"addresses": [{"ip": "192.0.2.1"}], "ports": [{"port": 9376}]}]});
    cluster.create(endpoints, own).await;
    cluster
        .wait_for(&format!("{slices}=free"), |list| {
            list["items"][0]["endpoints"][0]["addresses"] == json!(["192.0.2.1"])
        })
        .await;
    cluster.kubectl("scale deployment web --replicas=0");
    cluster
        .wait_for(&format!("{slices}=web"), |list| {
            call::array(list, "/items").len() == 1
                && call::array(&list["items"][0], "/endpoints").is_empty()
        })
        .await;
    for name in ["web", "headless", "free"] {
        cluster.delete(&format!("{services}/{name}")).await;
        cluster
            .wait_for_deletion(&format!("{endpoints}/{name}"))
            .await;
        cluster
            .wait_for(&format!("{slices}={name}"), |list| {
                call::array(list, "/items").is_empty()
            })
            .await;
    }
    cluster.kubectl("delete deployment web");
}

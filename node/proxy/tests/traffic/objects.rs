//! Writes the test's Services and EndpointSlices to the API server.

use harness::{DEADLINE, Kubernetes};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};
use reconcile::call;
use serde_json::{Value, json};

/// An administrator's client, once the server is ready.
pub(crate) async fn client(server: &Kubernetes) -> Client {
    let file = Kubeconfig::read_from(server.kubeconfig()).unwrap();
    let options = KubeConfigOptions::default();
    let config = Config::from_custom_kubeconfig(file, &options)
        .await
        .unwrap();
    let client = Client::try_from(config).unwrap();
    let ready = harness::eventually_async(DEADLINE, async || {
        call::get(&client, "/api/v1/namespaces/default")
            .await
            .is_ok()
    });
    assert!(ready.await);
    client
}

const SERVICES: &str = "/api/v1/namespaces/default/services";
const SLICES: &str = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices";

/// Creates a Service without a selector, so that the test controls its endpoints.
pub(crate) async fn service(client: &Client, name: &str, spec: &Value) {
    let object =
        json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": spec});
    call::create(client, SERVICES, &object).await.unwrap();
}

/// Sets a Service's load balancer status.
pub(crate) async fn balance(client: &Client, name: &str, address: &str) {
    let path = format!("{SERVICES}/{name}");
    let status = format!("{path}/status");
    let edited = call::edit_at(client, &path, &status, |service| {
        service["status"] = json!({"loadBalancer": {"ingress": [{"ip": address}]}});
        Ok(true)
    });
    edited.await.unwrap();
}

/// Replaces a Service's endpoints with these pods.
pub(crate) async fn endpoints(client: &Client, name: &str, pods: &[&str]) {
    let address = |pod: &&str| {
        if *pod == "p1" {
            "10.244.0.2"
        } else {
            "10.244.0.3"
        }
    };
    let one = |pod| json!({"addresses": [address(pod)], "nodeName": "node", "conditions": {"ready": true}});
    let endpoints: Vec<Value> = pods.iter().map(one).collect();
    let protocol = if name == "names" { "UDP" } else { "TCP" };
    let object = json!({
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "metadata": {"name": name, "labels": {"kubernetes.io/service-name": name}},
        "addressType": "IPv4",
        "ports": [{"name": "", "port": 8080, "protocol": protocol}],
        "endpoints": endpoints,
    });
    let path = format!("{SLICES}/{name}");
    let edited = call::edit(client, &path, |slice| {
        slice["endpoints"] = object["endpoints"].clone();
        Ok(true)
    });
    if edited.await.unwrap().is_none() {
        call::create(client, SLICES, &object).await.unwrap();
    }
}

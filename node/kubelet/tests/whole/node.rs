//! The Node object and the serving certificate, while others change the Node.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use rcgen::{CertificateParams, CertificateSigningRequestParams, Issuer, KeyPair};
use reconcile::call;
use serde_json::{Value, json};

use crate::cluster::Cluster;

const NODE: &str = "/api/v1/nodes/n1";
const STATUS: &str = "/api/v1/nodes/n1/status";
const REQUESTS: &str = "/apis/certificates.k8s.io/v1/certificatesigningrequests";

fn is_intact(node: &Value) -> bool {
    node["status"]["capacity"]["pods"] == "110"
        && node["metadata"]["labels"]["kubernetes.io/os"] == "linux"
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edited_or_recreated_node_is_repaired_but_keeps_the_clouds_addresses() {
    let flags =
        "--node-status-update-frequency=200ms --cloud-provider=external --provider-id=test://n1";
    let cluster = Cluster::with_flags(flags).await;
    let node = cluster.until(NODE, is_intact).await;
    assert_eq!(node["spec"]["providerID"], "test://n1");
    assert_eq!(
        node["spec"]["taints"][0]["key"],
        "node.cloudprovider.kubernetes.io/uninitialized"
    );
    assert_eq!(
        node["metadata"]["annotations"]["alpha.kubernetes.io/provided-node-ip"],
        "192.0.2.1"
    );

    let addresses = json!([{"type": "ExternalIP", "address": "192.0.2.7"}]);
    cluster
        .patch(
            STATUS,
            &json!({"status": {"addresses": addresses, "capacity": {"pods": "1"}}}),
        )
        .await;
    cluster
        .patch(NODE, &json!({"metadata": {"labels": null}}))
        .await;
    assert_eq!(
        cluster.until(NODE, is_intact).await["status"]["addresses"],
        addresses
    );

    call::delete(&cluster.client, NODE, &json!({}))
        .await
        .unwrap();
    cluster
        .post("/api/v1/nodes", &json!({"metadata": {"name": "n1"}}))
        .await;
    cluster.until(NODE, is_intact).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_serving_certificate_is_stored_and_renewed_when_it_is_due() {
    let cluster = Cluster::with_flags("--rotate-server-certificates").await;
    let list = cluster
        .until(REQUESTS, |it| it["items"][0].is_object())
        .await;
    let request = &list["items"][0];
    assert_eq!(
        request["spec"]["signerName"],
        "kubernetes.io/kubelet-serving"
    );
    let pem = BASE64_STANDARD
        .decode(call::text(request, "/spec/request"))
        .unwrap();
    let mut wanted =
        CertificateSigningRequestParams::from_pem(str::from_utf8(&pem).unwrap()).unwrap();
    let expected = CertificateParams::new(["192.0.2.1".to_owned(), "n1".to_owned()]).unwrap();
    assert_eq!(wanted.params.subject_alt_names, expected.subject_alt_names);

    // It has been valid for decades, and has an hour left.
    wanted.params.not_after =
        (std::time::SystemTime::now() + std::time::Duration::from_secs(3600)).into();
    let issuer = Issuer::new(CertificateParams::default(), KeyPair::generate().unwrap());
    let chain = wanted.signed_by(&issuer).unwrap().pem();
    let path = format!(
        "{REQUESTS}/{}/status",
        call::text(request, "/metadata/name")
    );
    cluster
        .patch(
            &path,
            &json!({"status": {"certificate": BASE64_STANDARD.encode(&chain)}}),
        )
        .await;
    cluster
        .until(REQUESTS, |it| it["items"][1].is_object())
        .await;
    let stored = std::fs::read_to_string(cluster.root_dir().join("pki/kubelet-server-current.pem"));
    assert!(stored.unwrap().starts_with(&chain));
}

#[tokio::test]
async fn a_pod_is_admitted_by_labels_that_the_watch_has_not_yet_delivered() {
    let mut cluster = Cluster::start().await;
    let gate = cluster.restart_with_gate().await;
    let spec =
        json!({"nodeSelector": {"disk": "ssd"}, "containers": [{"name": "a", "image": "nginx:1"}]});
    cluster.create(&spec).await;
    let rejected = cluster.until_phase("Failed").await;
    assert_eq!(rejected["status"]["reason"], "NodeAffinity");
    cluster.delete(&json!({})).await;
    cluster.until_gone().await;

    let _closed = gate.lock().await;
    let label = json!({"metadata": {"labels": {"disk": "ssd"}}});
    cluster.patch("/api/v1/nodes/n1", &label).await;
    cluster.create(&spec).await;
    let has_left = |pod: &Value| pod["status"]["phase"] != "Pending";
    let pod = cluster.until(crate::cluster::POD, has_left).await;
    assert_eq!(pod["status"]["phase"], "Running");
}

//! Nodes: pod CIDRs, certificates, and the handling of unhealthy nodes.

use base64::Engine as _;
use reconcile::call;
use serde_json::{Value, json};

use crate::cluster::Cluster;

pub(crate) async fn get_pod_cidrs(cluster: &Cluster) {
    let mut ranges = Vec::new();
    for name in ["a", "b"] {
        let path = format!("/api/v1/nodes/{name}");
        let node = cluster
            .wait_for(&path, |node| node["spec"]["podCIDR"].is_string())
            .await;
        ranges.push(call::text(&node, "/spec/podCIDR").to_owned());
    }
    ranges.sort();
    assert_eq!(ranges, ["10.244.0.0/24", "10.244.1.0/24"]);
}

/// An approved CSR is signed.
pub(crate) async fn certificates(cluster: &Cluster) {
    let all = "/apis/certificates.k8s.io/v1/certificatesigningrequests";
    let key = rcgen::KeyPair::generate().unwrap();
    let mut params = rcgen::CertificateParams::default();
    params.distinguished_name = rcgen::DistinguishedName::new();
    params
        .distinguished_name
        .push(rcgen::DnType::CommonName, "jane");
    let request = params.serialize_request(&key).unwrap().pem().unwrap();
    let request = base64::engine::general_purpose::STANDARD.encode(request);
    let request = json!({"apiVersion": "certificates.k8s.io/v1", "kind": "CertificateSigningRequest",
        "metadata": {"name": "jane"}, "spec": {"request": request, "usages": ["client auth"],
                                              "signerName": "kubernetes.io/kube-apiserver-client"}});
    cluster.create(all, request).await;
    let reported = cluster.kubectl("certificate approve jane");
    assert!(reported.ends_with("approved"), "{reported}");
    let path = format!("{all}/jane");
    cluster
        .wait_for(&path, |request| {
            request["status"]["certificate"].is_string()
        })
        .await;
    cluster.delete(&path).await;
}

/// The test writes the status of the unhealthy node `b` itself, to avoid waiting for the grace period.
pub(crate) async fn are_tainted_while_not_ready(cluster: &Cluster) {
    let taints = |node: &Value| -> Vec<String> {
        let all = call::array(node, "/spec/taints").iter();
        all.map(|taint| {
            format!(
                "{}:{}",
                call::text(taint, "/key"),
                call::text(taint, "/effect")
            )
        })
        .collect()
    };
    let path = "/api/v1/nodes/b";
    call::edit_at(&cluster.client, path, &format!("{path}/status"), |node| {
        node["status"]["conditions"][0]["status"] = "False".into();
        Ok(true)
    })
    .await
    .unwrap();
    cluster
        .wait_for(path, |node| {
            taints(node).contains(&"node.kubernetes.io/not-ready:NoSchedule".to_owned())
                && taints(node).contains(&"node.kubernetes.io/not-ready:NoExecute".to_owned())
        })
        .await;
    crate::machines::report_ready(&cluster.client, "b")
        .await
        .unwrap();
    cluster.wait_for(path, |node| taints(node).is_empty()).await;
}

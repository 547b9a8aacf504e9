//! Projected trust bundles and pod certificates, with the test as the signer.

use std::fs;
use std::path::Path;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use harness::wait_until;
use jiff::{SignedDuration, Timestamp};
use rcgen::{
    CertificateParams, CertificateSigningRequestParams, Issuer, KeyPair, PublicKeyData as _,
};
use serde_json::{Value, json};

use crate::cluster::{Cluster, POD};

const BUNDLES: &str = "/apis/certificates.k8s.io/v1/clustertrustbundles";
const REQUESTS: &str = "/apis/certificates.k8s.io/v1/namespaces/default/podcertificaterequests";

/// A CA, and its certificate.
fn authority() -> (Issuer<'static, KeyPair>, String) {
    let mut params = CertificateParams::default();
    params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    let key = KeyPair::generate().unwrap();
    let pem = params.self_signed(&key).unwrap().pem();
    (Issuer::new(params, key), pem)
}

async fn create_pod(cluster: &Cluster, source: Value) {
    let mounts = json!([{"name": "tls", "mountPath": "/tls"}]);
    let spec = json!({
        "serviceAccountName": "web",
        "containers": [{"name": "a", "image": "nginx:1", "volumeMounts": mounts}],
        "volumes": [{"name": "tls", "projected": {"sources": [source]}}],
    });
    cluster.create(&spec).await;
}

fn read(cluster: &Cluster, name: &str) -> String {
    let config = cluster.runtime.config("a");
    let mount = config.mounts.iter().find(|it| it.container_path == "/tls");
    fs::read_to_string(Path::new(&mount.unwrap().host_path).join(name)).unwrap_or_default()
}

/// Deletes the pod, so that its volume is unmounted.
async fn delete_pod(cluster: &Cluster) {
    let config = cluster.runtime.config("a");
    cluster.delete(&json!({})).await;
    let is_gone = || !Path::new(&config.mounts[0].host_path).exists();
    wait_until(is_gone);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_trust_bundle_is_projected_and_updated() {
    let cluster = Cluster::start().await;
    let bundle = |pem: &str| json!({"metadata": {"name": "roots"}, "spec": {"trustBundle": pem}});
    let (first, second) = (authority().1, authority().1);
    create_pod(
        &cluster,
        json!({"clusterTrustBundle": {"name": "roots", "path": "ca.pem"}}),
    )
    .await;
    cluster.post(BUNDLES, &bundle(&first)).await;
    cluster.until_phase("Running").await;
    assert_eq!(read(&cluster, "ca.pem"), first);
    cluster
        .patch(&format!("{BUNDLES}/roots"), &bundle(&second))
        .await;
    wait_until(|| read(&cluster, "ca.pem") == second);
    delete_pod(&cluster).await;
}

/// A cluster with a pod that projects a certificate to `bundle.pem`.
async fn start_with_certificate() -> Cluster {
    let cluster = Cluster::start().await;
    let account = json!({"metadata": {"name": "web"}});
    cluster
        .post("/api/v1/namespaces/default/serviceaccounts", &account)
        .await;
    cluster.until("/api/v1/nodes/n1", |_| true).await;
    let source = json!({
        "signerName": "example.test/pods", "keyType": "ED25519", "userAnnotations": {"example.test/a": "b"},
        "credentialBundlePath": "bundle.pem",
    });
    create_pod(&cluster, json!({"podCertificate": source})).await;
    cluster
}

async fn pending_request(cluster: &Cluster) -> Value {
    let pending = |list: &Value| {
        let mut requests = list["items"].as_array().unwrap().iter();
        requests
            .find(|it| it["status"]["conditions"].is_null())
            .cloned()
    };
    pending(
        &cluster
            .until(REQUESTS, |list| pending(list).is_some())
            .await,
    )
    .unwrap()
}

async fn conclude(cluster: &Cluster, request: &Value, outcome: &str, mut status: Value) {
    let now = Timestamp::from_second(Timestamp::now().as_second()).unwrap();
    status["conditions"] = json!([{
        "type": outcome, "status": "True", "reason": "Policy", "message": "by the test",
        "lastTransitionTime": now.to_string(),
    }]);
    let name = request["metadata"]["name"].as_str().unwrap();
    let path = format!("{REQUESTS}/{name}/status");
    cluster.patch(&path, &json!({"status": status})).await;
}

/// Issues the pending request, and waits until the volume has the certificate and its key.
async fn issue(cluster: &Cluster) {
    let request = pending_request(cluster).await;
    let der = BASE64_STANDARD.decode(request["spec"]["stubPKCS10Request"].as_str().unwrap());
    let mut stub = CertificateSigningRequestParams::from_der(&der.unwrap().into()).unwrap();
    let now = Timestamp::from_second(Timestamp::now().as_second()).unwrap();
    let [start, refresh, end] = [0, 1, 2].map(|hours| now + SignedDuration::from_hours(hours));
    stub.params.not_before = std::time::SystemTime::from(start).into();
    stub.params.not_after = std::time::SystemTime::from(end).into();
    let chain = stub.signed_by(&authority().0).unwrap().pem();
    let status = json!({
        "certificateChain": chain,
        "notBefore": start.to_string(), "beginRefreshAt": refresh.to_string(), "notAfter": end.to_string(),
    });
    conclude(cluster, &request, "Issued", status).await;

    cluster.until_phase("Running").await;
    let has_chain = || read(cluster, "bundle.pem").ends_with(&chain);
    wait_until(has_chain);
    let bundle = read(cluster, "bundle.pem");
    let key = KeyPair::from_pem(bundle.strip_suffix(&chain).unwrap()).unwrap();
    assert_eq!(key.der_bytes(), stub.public_key.der_bytes());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pod_starts_when_its_certificate_is_issued_and_keeps_it_until_the_next() {
    let mut cluster = start_with_certificate().await;
    let annotations = &pending_request(&cluster).await["spec"]["unverifiedUserAnnotations"];
    assert_eq!(*annotations, json!({"example.test/a": "b"}));
    assert_eq!(cluster.runtime.sandbox_requests(), 0);
    issue(&cluster).await;
    let first = read(&cluster, "bundle.pem");

    // A restarted kubelet requests a new one at once, and does not depend on it.
    cluster.restart().await;
    let request = pending_request(&cluster).await;
    cluster.runtime.exit("a", 1);
    let restarted = |pod: &Value| pod["status"]["containerStatuses"][0]["restartCount"] == 1;
    cluster.until(POD, restarted).await;
    conclude(&cluster, &request, "Denied", json!({})).await;
    let denial = "is Denied (Policy): by the test";
    (cluster.until_event("FailedCertificateRefresh", denial)).await;
    assert_eq!(read(&cluster, "bundle.pem"), first);

    cluster.restart().await;
    issue(&cluster).await;
    delete_pod(&cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pod_whose_certificate_is_denied_does_not_start() {
    let cluster = start_with_certificate().await;
    let request = pending_request(&cluster).await;
    conclude(&cluster, &request, "Denied", json!({})).await;
    let denial = "is Denied (Policy): by the test";
    cluster.until_event("FailedMount", denial).await;
    assert_eq!(cluster.runtime.sandbox_requests(), 0);
}

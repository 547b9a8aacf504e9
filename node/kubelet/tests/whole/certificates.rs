//! Projected trust bundles and pod certificates, with the test as the signer.

use std::fs;
use std::path::Path;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use jiff::{SignedDuration, Timestamp};
use rcgen::{
    CertificateParams, CertificateSigningRequestParams, Issuer, KeyPair, PublicKeyData as _,
};
use serde_json::{Value, json};

use crate::cluster::{Cluster, LIMIT};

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
    assert!(harness::eventually(LIMIT, is_gone));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_trust_bundle_is_projected_and_followed() {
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
    assert!(harness::eventually(LIMIT, || read(&cluster, "ca.pem") == second));
    delete_pod(&cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pod_starts_when_its_certificate_is_issued() {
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
    let list = cluster
        .until(REQUESTS, |list| list["items"][0].is_object())
        .await;
    let (request, spec) = (&list["items"][0], &list["items"][0]["spec"]);
    assert_eq!(spec["unverifiedUserAnnotations"], source["userAnnotations"]);
    assert_eq!(cluster.runtime.asked(), 0);

    let der = BASE64_STANDARD.decode(spec["stubPKCS10Request"].as_str().unwrap());
    let mut stub = CertificateSigningRequestParams::from_der(&der.unwrap().into()).unwrap();
    let now = Timestamp::from_second(Timestamp::now().as_second()).unwrap();
    let [start, refresh, end] = [0, 1, 2].map(|hours| now + SignedDuration::from_hours(hours));
    stub.params.not_before = std::time::SystemTime::from(start).into();
    stub.params.not_after = std::time::SystemTime::from(end).into();
    let chain = stub.signed_by(&authority().0).unwrap().pem();
    let issued = json!({"type": "Issued", "status": "True", "reason": "Issued", "message": "", "lastTransitionTime": now.to_string()});
    let status = json!({"status": {
        "conditions": [issued], "certificateChain": chain,
        "notBefore": start.to_string(), "beginRefreshAt": refresh.to_string(), "notAfter": end.to_string(),
    }});
    let name = request["metadata"]["name"].as_str().unwrap();
    cluster
        .patch(&format!("{REQUESTS}/{name}/status"), &status)
        .await;

    cluster.until_phase("Running").await;
    let bundle = read(&cluster, "bundle.pem");
    let key = KeyPair::from_pem(bundle.strip_suffix(&chain).unwrap()).unwrap();
    assert_eq!(key.der_bytes(), stub.public_key.der_bytes());
    delete_pod(&cluster).await;
}

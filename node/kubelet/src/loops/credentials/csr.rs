//! Requests a node's client or serving certificate by a CertificateSigningRequest.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use k8s_openapi::api::certificates::v1::CertificateSigningRequest;
use kube::{Api, Client};
use rcgen::{CertificateParams, DistinguishedName, DnType, KeyPair};
use reconcile::process::Failure;
use reconcile::{call, informer};
use serde_json::json;

use super::certificate::{Certificate, Purpose};

const PATH: &str = "/apis/certificates.k8s.io/v1/certificatesigningrequests";
/// How long a request may stay pending, for instance until an administrator approves it, before another is made.
const TIMEOUT: Duration = Duration::from_secs(15 * 60);
/// After this time a pending request is logged.
const WARN_AFTER: Duration = Duration::from_secs(30);

/// Creates a request for a new key and these alternative names, and waits for its certificate.
pub(super) async fn request(
    client: &Client,
    node: &str,
    purpose: Purpose,
    names: Vec<String>,
) -> Result<Certificate, Failure> {
    let key = KeyPair::generate()?;
    let mut params = CertificateParams::new(names)?;
    params.distinguished_name = DistinguishedName::new();
    params
        .distinguished_name
        .push(DnType::OrganizationName, "system:nodes");
    params
        .distinguished_name
        .push(DnType::CommonName, format!("system:node:{node}"));
    let (signer, usage) = match purpose {
        Purpose::Client => ("kubernetes.io/kube-apiserver-client-kubelet", "client auth"),
        Purpose::Server => ("kubernetes.io/kubelet-serving", "server auth"),
    };
    let object = json!({
        "apiVersion": "certificates.k8s.io/v1",
        "kind": "CertificateSigningRequest",
        "metadata": {"generateName": "csr-"},
        "spec": {
            "request": STANDARD.encode(params.serialize_request(&key)?.pem()?),
            "signerName": signer,
            "usages": ["digital signature", usage],
        },
    });
    let created = call::create(client, PATH, &object).await?;
    let name = call::text(&created, "/metadata/name");
    let timeout = async {
        tokio::time::sleep(WARN_AFTER).await;
        tracing::warn!(
            name,
            "waiting for the CertificateSigningRequest to be approved and signed"
        );
        tokio::time::sleep(TIMEOUT - WARN_AFTER).await;
    };
    let chain = tokio::select! {
        outcome = informer::wait_for(Api::all(client.clone()), name, outcome) => outcome,
        () = timeout => Err("was not signed in time".to_owned()),
    };
    let chain = chain.map_err(|error| format!("CertificateSigningRequest {name} {error}"))?;
    Certificate::parse(&chain, &pki::to_sec1(&key.serialize_pem()))
}

/// The certificate, or why there will be none; `None` while the request is pending.
fn outcome(request: Option<&CertificateSigningRequest>) -> Option<Result<String, String>> {
    let status = request?.status.as_ref()?;
    let mut conditions = status.conditions.iter().flatten();
    if let Some(end) = conditions.find(|it| matches!(it.type_.as_str(), "Denied" | "Failed")) {
        let message = end.message.as_deref().unwrap_or_default();
        return Some(Err(format!("has the condition {}: {message}", end.type_)));
    }
    let chain = status.certificate.as_ref().filter(|it| !it.0.is_empty())?;
    Some(Ok(String::from_utf8_lossy(&chain.0).into_owned()))
}

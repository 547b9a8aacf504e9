//! Table columns of CertificateSigningRequest (CSR), ClusterTrustBundle and PodCertificateRequest.

use serde_json::Value;

use super::age;
use super::column::Cell::{Labels, Text, TextOr, With};
use super::column::{AGE, NAME, Spec, text};
use super::get::Get as _;

#[rustfmt::skip]
pub(super) const SIGNING_REQUEST: &[Spec] = &[
    NAME,
    AGE,
    text("SignerName", TextOr("spec.signerName", "<none>"), "The name of the requested signer."),
    text("Requestor", Text("spec.username"), "The user who created the request."),
    text("RequestedDuration", With(duration), "How long the certificate should be valid."),
    text("Condition", With(condition), "Whether the request is approved and the certificate issued."),
];

#[rustfmt::skip]
pub(super) const TRUST_BUNDLE: &[Spec] = &[
    NAME,
    text("SignerName", TextOr("spec.signerName", "<none>"), "The signer that the bundle belongs to."),
];

#[rustfmt::skip]
pub(super) const POD_REQUEST: &[Spec] = &[
    NAME,
    text("PodName", Text("spec.podName"), "The pod that the certificate is for."),
    text("ServiceAccountName", Text("spec.serviceAccountName"), "The pod's service account."),
    text("NodeName", Text("spec.nodeName"), "The pod's node."),
    text("SignerName", Text("spec.signerName"), "The name of the requested signer."),
    text("State", With(state), "Whether the request is approved and the certificate issued."),
    text("UnverifiedUserAnnotations", Labels("spec.unverifiedUserAnnotations"), "The pod's unverified annotations for the signer."),
];

fn duration(request: &Value) -> String {
    match request.at("spec.expirationSeconds").as_i64() {
        Some(seconds) => age::human_duration(i128::from(seconds) * 1_000_000_000),
        None => "<none>".into(),
    }
}

fn condition(request: &Value) -> String {
    let conditions = request.list("status.conditions");
    let has = |kind: &str| conditions.iter().any(|it| it.text("type") == kind);
    let mut reported = if has("Denied") {
        "Denied"
    } else if has("Approved") {
        "Approved"
    } else {
        "Pending"
    }
    .to_owned();
    if has("Failed") {
        reported.push_str(",Failed");
    }
    if !request.text("status.certificate").is_empty() {
        reported.push_str(",Issued");
    }
    reported
}

fn state(request: &Value) -> String {
    let conditions = request.list("status.conditions").iter().rev();
    let mut kinds = conditions.map(|it| it.text("type"));
    let state = kinds.find(|kind| matches!(*kind, "Issued" | "Denied" | "Failed"));
    state.unwrap_or("Pending").into()
}

//! PodCertificateRequest validation. The status changes once: to issued, denied or failed.

use serde_json::Value;

use super::issued;
use super::x509::{self, Key};
use crate::pem;
use crate::status::field::{Error, Path};
use crate::unstructured::{map, text};
use crate::validate::field::Field;
use crate::validate::{Host, condition, meta, name, signer};

const OUTCOMES: [&str; 3] = ["Issued", "Denied", "Failed"];
const UID_BYTES_MAX: usize = 128;
const STUB_BYTES_MAX: usize = 10 * 1024;
const HOUR: i64 = 3600;

pub(in crate::validate) fn create(request: &Field<'_>) {
    let spec = request.get("spec");
    let signer = spec.get("signerName");
    signer.apply(|value, path, errors| signer::check(text(value), path, errors));
    spec.get("unverifiedUserAnnotations")
        .apply(signer::user_annotations);
    for (name, uid) in [
        ("podName", "podUID"),
        ("serviceAccountName", "serviceAccountUID"),
        ("nodeName", "nodeUID"),
    ] {
        spec.get(name).format(name::subdomain);
        if spec.get(uid).is_empty() {
            spec.get(uid).invalid_text("must not be empty");
        }
        spec.get(uid).max_bytes(UID_BYTES_MAX);
    }
    let lifetime = spec.get("maxExpirationSeconds");
    if !lifetime.require("must be set") {
        return;
    }
    let max = 24
        * HOUR
        * if signer::is_kubernetes_signer(signer.text()) {
            1
        } else {
            91
        };
    if !(HOUR..=max).contains(&lifetime.int()) {
        lifetime.invalid(format!("must be in the range [{HOUR}, {max}]"));
    }
    let stub = spec.get("stubPKCS10Request");
    if stub.is_empty() {
        spec.invalid_hidden(
            "exactly one of (stubPKCS10Request) or (pkixPublicKey, proofOfPossession) must be set",
        );
    } else {
        stub_request(&stub);
    }
}

pub(in crate::validate) fn update(request: &Field<'_>) {
    request.get("spec").immutable("PodCertificateRequestSpec");
}

pub(in crate::validate) fn status(request: &Field<'_>, host: &dyn Host) {
    let (metadata, status) = (request.get("metadata"), request.get("status"));
    if !meta::update(metadata.value, metadata.old, &metadata.path).is_empty() {
        return;
    }
    let conditions = status.get("conditions");
    outcomes(&conditions);
    condition::list(&conditions);
    if request.error_count() > 0 {
        return;
    }
    let outcome = |list: &Value| {
        OUTCOMES
            .into_iter()
            .find(|kind| condition::has(list, kind, "True"))
    };
    let (is_rejected, detail) = match (outcome(conditions.old), outcome(conditions.value)) {
        (Some(_), _) => (
            status.is_changed(),
            "immutable after PodCertificateRequest is issued, denied, or failed",
        ),
        (None, Some("Issued")) => return issued::check(request, host),
        (None, Some(_)) => (
            map(status.value).any(|(name, _)| name != "conditions"),
            "non-condition status fields must be empty when denying or failing the PodCertificateRequest",
        ),
        (None, None) => (
            status.is_changed(),
            "status is immutable unless transitioning to \"Issued\", \"Denied\", or \"Failed\"",
        ),
    };
    if is_rejected {
        status.invalid_hidden(detail);
    }
}

/// There is at most one condition, which is a true outcome.
fn outcomes(conditions: &Field<'_>) {
    let mut has_outcome = false;
    for (index, one) in conditions.items().iter().enumerate() {
        // Kubernetes puts a dot before the index here.
        let path = format!("{}.[{index}]", conditions.path);
        let one = conditions.holding(one).at(Path::new(&path));
        if !one.get("type").one_of(&OUTCOMES) {
            continue;
        }
        if std::mem::replace(&mut has_outcome, true) {
            one.get("type").invalid(
                "There may be at most one condition with type \"Issued\", \"Denied\", or \"Failed\"",
            );
        }
        one.get("status").one_of(&["True"]);
    }
}

fn stub_request(stub: &Field<'_>) {
    let der = pem::bytes(stub.text());
    if der.len() > STUB_BYTES_MAX {
        return stub.report([Error::too_long(&stub.path, STUB_BYTES_MAX)]);
    }
    let Some(request) = x509::request(&der) else {
        return stub.invalid_hidden("must be a valid PKCS#10 CSR");
    };
    match Key::of(&request.certification_request_info.subject_pki) {
        Key::EcdsaOther => {
            stub.invalid_as(
                "curve P-224",
                "elliptic public keys must use curve P256, P384, or P521",
            );
        }
        Key::Rsa { bits } if !matches!(bits, 3072 | 4096) => {
            stub.invalid_as(
                format!("{bits}-bit modulus"),
                "RSA keys must have modulus size 3072 or 4096",
            );
        }
        Key::Unknown => {
            stub.invalid_hidden(
                "unknown public key type; supported types are Ed25519, ECDSA, and RSA",
            );
        }
        _ if x509::verify(&request).is_err() => stub.invalid_hidden("invalid signature"),
        _ => {}
    }
}

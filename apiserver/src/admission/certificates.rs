//! Admission plugins for CertificateSigningRequests (CSRs) and ClusterTrustBundles: approval, signing, attestation and
//! subject restriction.

use serde_json::Value;
use x509_parser::certification_request::X509CertificationRequest;
use x509_parser::prelude::FromDer as _;
use x509_parser::x509::X509Name;

use super::request::{PermissionCheck, Request};

pub(crate) mod approval;
pub(crate) mod attestation;
pub(crate) mod signing;
pub(crate) mod subject;

/// The API group.
pub(super) const GROUP: &str = "certificates.k8s.io";
/// The resource name of CSRs.
pub(super) const REQUESTS: &str = "certificatesigningrequests";

/// Whether the user is authorized for `verb` on a signer, or on all signers of its domain.
pub(super) fn may(request: &Request<'_>, verb: &str, signer: &str) -> bool {
    let allows = |name: &str| {
        (request.may)(&PermissionCheck {
            verb,
            group: GROUP,
            version: "*",
            resource: "signers",
            namespace: "",
            name,
        })
    };
    let domain = signer.split('/').next().unwrap_or_default();
    allows(signer) || allows(&format!("{domain}/*"))
}

/// The subject of a certificate signing request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Subject {
    /// Its common name, the last one of several; empty if there is none.
    pub(crate) common_name: String,
    /// The subject's organizations (O), which become groups.
    pub(crate) organizations: Vec<String>,
}

/// Why a CSR has no subject. The messages for invalid ASN.1 differ from Kubernetes'.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CsrError {
    /// It is not PEM, or PEM of another type.
    #[error("PEM block type must be CERTIFICATE REQUEST")]
    Pem,
    /// Its ASN.1 is invalid.
    #[error("{0}")]
    Der(String),
}

/// Parses the subject from a CSR's `spec.request`, which is base64-encoded PEM.
///
/// # Errors
/// The CSR is malformed.
pub(crate) fn subject(request: &Value) -> Result<Subject, CsrError> {
    use base64::Engine as _;
    let engine = base64::engine::general_purpose::STANDARD;
    let bytes = engine.decode(request.as_str().unwrap_or_default());
    let bytes = bytes.unwrap_or_default();
    let pem = x509_parser::pem::parse_x509_pem(&bytes).ok();
    let Some((_, pem)) = pem.filter(|(_, pem)| pem.label == "CERTIFICATE REQUEST") else {
        return Err(CsrError::Pem);
    };
    let parsed = X509CertificationRequest::from_der(&pem.contents);
    let (rest, parsed) = parsed.map_err(|error| CsrError::Der(error.to_string()))?;
    if !rest.is_empty() {
        return Err(CsrError::Der("asn1: syntax error: trailing data".into()));
    }
    Ok(read(&parsed.certification_request_info.subject))
}

fn read(name: &X509Name<'_>) -> Subject {
    let texts = |of: &x509_parser::x509::AttributeTypeAndValue<'_>| {
        of.as_str().unwrap_or_default().to_owned()
    };
    Subject {
        common_name: name
            .iter_common_name()
            .last()
            .map(texts)
            .unwrap_or_default(),
        organizations: name.iter_organization().map(texts).collect(),
    }
}

#[cfg(test)]
pub(super) mod tests;

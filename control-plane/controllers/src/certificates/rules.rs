//! CSR validation: parses the PKCS#10 request and checks its subject, SANs and usages against each built-in signer.
//!
//! Source of the rules: Kubernetes, `pkg/apis/certificates/helpers.go` and `pkg/controller/certificates`.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use x509_parser::certification_request::X509CertificationRequest;
use x509_parser::error::X509Error;
use x509_parser::extensions::{GeneralName, ParsedExtension};
use x509_parser::prelude::FromDer;

/// The signer name for kubelet serving certificates.
pub const SERVING: &str = "kubernetes.io/kubelet-serving";
/// The signer name for kubelet client certificates.
pub const KUBELET: &str = "kubernetes.io/kube-apiserver-client-kubelet";
/// The signer name for other API clients.
pub const CLIENT: &str = "kubernetes.io/kube-apiserver-client";
/// The signer name of CSRs that predate signer names.
pub(crate) const LEGACY: &str = "kubernetes.io/legacy-unknown";

/// The fields of a PKCS#10 request that signers check.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Request {
    /// The subject's common name.
    pub common_name: String,
    organizations: Vec<String>,
    dns: usize,
    addresses: usize,
    emails: usize,
    uris: usize,
}

/// Why a request cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum Malformed {
    /// It is not the PEM block of a request.
    #[error("PEM block type must be CERTIFICATE REQUEST")]
    Pem,
    /// It is not PKCS#10.
    #[error(transparent)]
    Der(#[from] x509_parser::nom::Err<X509Error>),
    /// Its key has not signed it.
    #[error(transparent)]
    Signature(X509Error),
}

/// Why a built-in signer rejects a request, with the same message as Kubernetes.
#[derive(Debug, thiserror::Error)]
pub(super) enum Rejection {
    #[error("subject organization is not system:nodes")]
    Organization,
    #[error("subject common name does not begin with system:node:")]
    CommonName,
    #[error("DNS or IP subjectAltName is required")]
    NoAltName,
    #[error("{0} subjectAltNames are not allowed")]
    AltName(&'static str),
    #[error("usages did not match [{}]", .0.join(" "))]
    NodeUsages(Vec<&'static str>),
    #[error("invalid usage for client certificate: {0}")]
    ClientUsage(String),
    #[error("missing required usage for client certificate: client auth")]
    NoClientAuth,
}

/// Decodes a PEM certificate request to DER.
///
/// # Errors
///
/// If it is not a PEM certificate request.
pub fn decode(pem: &[u8]) -> Result<Vec<u8>, Malformed> {
    let (_, block) = x509_parser::pem::parse_x509_pem(pem).map_err(|_| Malformed::Pem)?;
    if block.label != "CERTIFICATE REQUEST" {
        return Err(Malformed::Pem);
    }
    Ok(block.contents)
}

impl Request {
    /// Parses a PEM request and verifies its signature.
    ///
    /// # Errors
    ///
    /// If it is malformed or the signature is invalid.
    pub fn parse(pem: &[u8]) -> Result<Self, Malformed> {
        let der = decode(pem)?;
        let (_, request) = X509CertificationRequest::from_der(&der)?;
        request.verify_signature().map_err(Malformed::Signature)?;
        let subject = &request.certification_request_info.subject;
        let text =
            |it: &x509_parser::x509::AttributeTypeAndValue<'_>| it.as_str().map(str::to_owned);
        let mut found = Self {
            common_name: subject
                .iter_common_name()
                .filter_map(|it| text(it).ok())
                .next()
                .unwrap_or_default(),
            organizations: subject
                .iter_organization()
                .filter_map(|it| text(it).ok())
                .collect(),
            ..Self::default()
        };
        for extension in request.requested_extensions().into_iter().flatten() {
            let ParsedExtension::SubjectAlternativeName(names) = extension else {
                continue;
            };
            for name in &names.general_names {
                match name {
                    GeneralName::DNSName(_) => found.dns += 1,
                    GeneralName::IPAddress(_) => found.addresses += 1,
                    GeneralName::RFC822Name(_) => found.emails += 1,
                    GeneralName::URI(_) => found.uris += 1,
                    _ => {}
                }
            }
        }
        Ok(found)
    }

    /// Validates the request for one of the built-in signers.
    pub(super) fn check(&self, signer: &str, usages: &[String]) -> Result<(), Rejection> {
        match signer {
            SERVING => self.check_node(usages, "server auth"),
            KUBELET => self.check_node(usages, "client auth"),
            CLIENT => {
                let allowed = ["digital signature", "key encipherment", "client auth"];
                if let Some(other) = usages.iter().find(|it| !allowed.contains(&it.as_str())) {
                    return Err(Rejection::ClientUsage(other.clone()));
                }
                if !usages.iter().any(|usage| usage == "client auth") {
                    return Err(Rejection::NoClientAuth);
                }
                Ok(())
            }
            _ => Ok(()),
        }
    }

    fn check_node(&self, usages: &[String], purpose: &'static str) -> Result<(), Rejection> {
        let is_server = purpose == "server auth";
        let usages: BTreeSet<&str> = usages.iter().map(String::as_str).collect();
        let needed = BTreeSet::from(["digital signature", purpose]);
        let mut usual = needed.clone();
        usual.insert("key encipherment");
        let rejection = if self.organizations != ["system:nodes"] {
            Rejection::Organization
        } else if is_server && self.dns == 0 && self.addresses == 0 {
            Rejection::NoAltName
        } else if !is_server && self.dns > 0 {
            Rejection::AltName("DNS")
        } else if self.emails > 0 {
            Rejection::AltName("Email")
        } else if !is_server && self.addresses > 0 {
            Rejection::AltName("IP")
        } else if self.uris > 0 {
            Rejection::AltName("URI")
        } else if !self.common_name.starts_with("system:node:") {
            Rejection::CommonName
        } else if usages != needed && usages != usual {
            Rejection::NodeUsages(usual.into_iter().collect())
        } else {
            return Ok(());
        };
        Err(rejection)
    }
}

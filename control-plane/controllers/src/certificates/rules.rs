//! CSR validation: parses the PKCS#10 request and checks its subject, SANs and usages against each built-in signer.
//!
//! Source of the rules: Kubernetes, `pkg/apis/certificates/helpers.go` and `pkg/controller/certificates`.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use x509_parser::certification_request::X509CertificationRequest;
use x509_parser::extensions::{GeneralName, ParsedExtension};
use x509_parser::prelude::FromDer;

/// Signers that are ours.
pub const SERVING: &str = "kubernetes.io/kubelet-serving";
/// For kubelets as clients.
pub const KUBELET: &str = "kubernetes.io/kube-apiserver-client-kubelet";
/// For everybody else as a client.
pub const CLIENT: &str = "kubernetes.io/kube-apiserver-client";
/// For whatever was before there were signers.
pub const LEGACY: &str = "kubernetes.io/legacy-unknown";

/// What is of interest in a request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Request {
    /// Who it is for.
    pub common_name: String,
    organizations: Vec<String>,
    dns: usize,
    addresses: usize,
    emails: usize,
    uris: usize,
}

/// The content of a request in PEM.
///
/// # Errors
///
/// If it is none.
pub fn decode(pem: &[u8]) -> Result<Vec<u8>, String> {
    let wrong = || "PEM block type must be CERTIFICATE REQUEST".to_owned();
    let (_, block) = x509_parser::pem::parse_x509_pem(pem).map_err(|_| wrong())?;
    if block.label != "CERTIFICATE REQUEST" {
        return Err(wrong());
    }
    Ok(block.contents)
}

impl Request {
    /// Reads one in PEM, and checks that who asks has the key.
    ///
    /// # Errors
    ///
    /// If it is damaged.
    pub fn parse(pem: &[u8]) -> Result<Self, String> {
        let der = decode(pem)?;
        let (_, request) =
            X509CertificationRequest::from_der(&der).map_err(|error| error.to_string())?;
        request
            .verify_signature()
            .map_err(|error| error.to_string())?;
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

    /// Checks a request for one of our signers.
    ///
    /// # Errors
    ///
    /// Why it is refused, in upstream's words.
    pub fn check(&self, signer: &str, usages: &[String]) -> Result<(), String> {
        match signer {
            SERVING => self.check_node(usages, "server auth"),
            KUBELET => self.check_node(usages, "client auth"),
            CLIENT => {
                let allowed = ["digital signature", "key encipherment", "client auth"];
                if let Some(other) = usages.iter().find(|it| !allowed.contains(&it.as_str())) {
                    return Err(format!("invalid usage for client certificate: {other}"));
                }
                if !usages.iter().any(|usage| usage == "client auth") {
                    return Err(
                        "missing required usage for client certificate: client auth".to_owned()
                    );
                }
                Ok(())
            }
            _ => Ok(()),
        }
    }

    fn check_node(&self, usages: &[String], purpose: &str) -> Result<(), String> {
        let is_server = purpose == "server auth";
        let usages: BTreeSet<&str> = usages.iter().map(String::as_str).collect();
        let needed = BTreeSet::from(["digital signature", purpose]);
        let mut usual = needed.clone();
        usual.insert("key encipherment");
        let told = if self.organizations != ["system:nodes"] {
            "subject organization is not system:nodes"
        } else if is_server && self.dns == 0 && self.addresses == 0 {
            "DNS or IP subjectAltName is required"
        } else if !is_server && self.dns > 0 {
            "DNS subjectAltNames are not allowed"
        } else if self.emails > 0 {
            "Email subjectAltNames are not allowed"
        } else if !is_server && self.addresses > 0 {
            "IP subjectAltNames are not allowed"
        } else if self.uris > 0 {
            "URI subjectAltNames are not allowed"
        } else if !self.common_name.starts_with("system:node:") {
            "subject common name does not begin with system:node:"
        } else if usages != needed && usages != usual {
            let usual: Vec<_> = usual.into_iter().collect();
            return Err(format!("usages did not match [{}]", usual.join(" ")));
        } else {
            return Ok(());
        };
        Err(told.to_owned())
    }
}

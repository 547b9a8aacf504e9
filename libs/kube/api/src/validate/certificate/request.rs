//! CertificateSigningRequest (CSR) validation.
//!
//! Permission to sign and permission to approve are separate: only the `approval` subresource may add or change the
//! `Approved` and `Denied` conditions, and only `status` may set the certificate.

use std::collections::HashSet;

use serde_json::Value;

use super::x509;
use crate::pem;
use crate::status::text::quote;
use crate::unstructured::{is_set, items, text};
use crate::validate::field::Field;
use crate::validate::{condition, diff, signer};

const LEGACY_SIGNER: &str = "kubernetes.io/legacy-unknown";
const DECISIONS: [&str; 2] = ["Approved", "Denied"];
/// The conditions that are always true, and never removed.
const FINAL: [&str; 3] = ["Approved", "Denied", "Failed"];
const USAGES: [&str; 23] = [
    "any",
    "cert sign",
    "client auth",
    "code signing",
    "content commitment",
    "crl sign",
    "data encipherment",
    "decipher only",
    "digital signature",
    "email protection",
    "encipher only",
    "ipsec end system",
    "ipsec tunnel",
    "ipsec user",
    "key agreement",
    "key encipherment",
    "microsoft sgc",
    "netscape sgc",
    "ocsp signing",
    "s/mime",
    "server auth",
    "signing",
    "timestamping",
];

pub(in crate::validate) fn check(csr: &Field<'_>, subresource: &str) {
    // The spec is immutable, so its signature is verified only once.
    if csr.get("spec").is_changed() {
        spec(&csr.get("spec"));
    }
    let (conditions, certificate) = (csr.get("status.conditions"), csr.get("status.certificate"));
    condition_list(&conditions);
    if certificate.is_changed()
        && certificate_fault(text(certificate.old)).is_none()
        && let Some(fault) = certificate_fault(certificate.text())
    {
        certificate.invalid_as("<certificate data>", fault);
    }
    if !is_set(csr.old) {
        return;
    }
    condition_changes(&conditions, subresource == "approval");
    if certificate.is_changed() {
        if subresource != "status" {
            certificate.forbidden("updates may not set certificate content");
        } else if !text(certificate.old).is_empty() {
            certificate.forbidden("updates may not modify existing certificate content");
        }
    }
}

fn spec(spec: &Field<'_>) {
    let request = spec.get("request");
    if let Err(reason) = verify(request.text()) {
        request.invalid(reason);
    }
    let usages = spec.get("usages");
    usages.require("");
    usages.each(|usage| _ = usage.one_of(&USAGES));
    usages.each_repeated(text, |usage| usage.duplicate(usage.text()));
    let name = spec.get("signerName");
    if name.text() == LEGACY_SIGNER {
        name.invalid("the legacy signerName is not allowed via this API version");
    } else {
        name.apply(|value, path, errors| signer::check(text(value), path, errors));
    }
    let expiration = spec.get("expirationSeconds");
    if expiration.is_set() && expiration.int() < 600 {
        expiration.invalid("may not specify a duration less than 600 seconds (10 minutes)");
    }
}

fn verify(request: &str) -> Result<(), &'static str> {
    let blocks = pem::blocks_of_bytes(request);
    let block = blocks
        .first()
        .filter(|block| block.label == "CERTIFICATE REQUEST");
    let block = block.ok_or("PEM block type must be CERTIFICATE REQUEST")?;
    x509::verify(&x509::request(&block.der).ok_or("x509: malformed certificate request")?)
}

/// Empty and repeated types are tolerated if the stored CSR has some.
fn condition_list(conditions: &Field<'_>) {
    let old_kinds: HashSet<&str> = items(conditions.old).iter().map(condition::kind).collect();
    let had_repeats = old_kinds.len() < items(conditions.old).len();
    conditions.each_keyed(condition::kind, |one, is_repeated| {
        let kind = one.get("type");
        if !old_kinds.contains("") {
            kind.require("");
        }
        let is_final = FINAL.contains(&kind.text());
        one.get("status").required_one_of(if is_final {
            &["True"]
        } else {
            &condition::STATUSES
        });
        if is_repeated && !had_repeats {
            kind.duplicate(kind.text());
        }
    });
}

fn condition_changes(conditions: &Field<'_>, may_decide: bool) {
    let of_kind = |kind: &str| {
        [conditions.old, conditions.value].map(|list| {
            Vec::from_iter(
                items(list)
                    .iter()
                    .filter(|one| one["type"] == kind)
                    .cloned(),
            )
        })
    };
    for kind in FINAL {
        let [old, new] = of_kind(kind);
        if new.len() < old.len() {
            conditions.forbidden(format!(
                "updates may not remove a condition of type \"{kind}\""
            ));
        }
    }
    for kind in DECISIONS.into_iter().filter(|_| !may_decide) {
        let [old, new] = of_kind(kind);
        if new.len() > old.len() {
            conditions.forbidden(format!(
                "updates may not add a condition of type \"{kind}\""
            ));
        } else if new.len() == old.len() && new != old {
            let (old, new) = (Value::from(old), Value::from(new));
            let diff = diff::of("CertificateSigningRequestCondition", &old, &new);
            conditions.forbidden(format!(
                "updates may not modify a condition of type \"{kind}\"\n{diff}"
            ));
        }
    }
}

fn certificate_fault(certificate: &str) -> Option<String> {
    let blocks = pem::blocks_of_bytes(certificate);
    if blocks.is_empty() && !certificate.is_empty() {
        return Some("must contain at least one CERTIFICATE PEM block".to_owned());
    }
    blocks.iter().find_map(|block| {
        let fault = if block.label != pem::CERTIFICATE {
            &format!(
                "only CERTIFICATE PEM blocks are allowed, found {}",
                quote(&block.label)
            )
        } else if block.has_headers {
            "no PEM block headers are permitted"
        } else if block.der.is_empty() {
            "found CERTIFICATE PEM block containing 0 certificates"
        } else if !x509::are_certificates(&block.der) {
            x509::MALFORMED
        } else {
            return None;
        };
        Some(fault.to_owned())
    })
}

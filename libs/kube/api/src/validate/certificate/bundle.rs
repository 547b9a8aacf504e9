//! ClusterTrustBundle validation.

use std::collections::BTreeMap;

use super::x509;
use crate::pem;
use crate::unstructured::{is_set, text};
use crate::validate::field::Field;
use crate::validate::meta::invalid_each;
use crate::validate::signer;

const BUNDLE_BYTES_MAX: usize = 1024 * 1024;
const OMITTED: &str = "<value omitted>";

/// Checks that the name starts with that of the signer, if there is one.
pub(in crate::validate) fn name(bundle: &Field<'_>) {
    let signer = text(&bundle.value["spec"]["signerName"]);
    for (path, is_prefix) in [("metadata.generateName", true), ("metadata.name", false)] {
        let name = bundle.get(path);
        if !name.is_empty() {
            // A prefix may end with a dash.
            let masked = name
                .text()
                .strip_suffix('-')
                .filter(|rest| is_prefix && !rest.is_empty());
            let whole = masked.map_or_else(|| name.text().to_owned(), |rest| format!("{rest}a"));
            name.report(invalid_each(
                signer::bundle_of(signer, &whole),
                &name.path,
                name.text(),
            ));
        }
    }
}

pub(in crate::validate) fn check(bundle: &Field<'_>) {
    let (signer, anchors) = (
        bundle.get("spec.signerName"),
        bundle.get("spec.trustBundle"),
    );
    let is_update = is_set(bundle.old);
    if !signer.is_empty() {
        signer.apply(|value, path, errors| signer::check(text(value), path, errors));
    }
    if (!is_update || anchors.is_changed()) && anchors.max_bytes(BUNDLE_BYTES_MAX) {
        trust_anchors(&anchors);
    }
    if is_update {
        signer.immutable_text();
    }
}

fn trust_anchors(anchors: &Field<'_>) {
    let blocks = pem::blocks(anchors.text());
    let before = anchors.error_count();
    let mut indexes: BTreeMap<&[u8], Vec<String>> = BTreeMap::new();
    for (index, block) in blocks.iter().enumerate() {
        if let Some(fault) = fault(block) {
            anchors.invalid_as(OMITTED, format!("entry {index} {fault}"));
        }
        indexes
            .entry(&block.der)
            .or_default()
            .push(index.to_string());
    }
    if anchors.error_count() > before {
        return;
    }
    if blocks.is_empty() {
        anchors.invalid_as(OMITTED, "at least one trust anchor must be provided");
    }
    for same in indexes.values().filter(|same| same.len() > 1) {
        anchors.invalid_as(
            OMITTED,
            format!("duplicate trust anchor (indices [{}])", same.join(" ")),
        );
    }
}

fn fault(block: &pem::Block) -> Option<String> {
    if block.label != pem::CERTIFICATE {
        return Some(format!("has bad block type: {}", block.label));
    }
    let fault = match x509::certificate(&block.der) {
        _ if block.has_headers => "has PEM block headers",
        None => "does not parse as X.509",
        Some(certificate) if !certificate.is_ca() => "does not have the CA bit set",
        Some(_) => return None,
    };
    Some(fault.to_owned())
}

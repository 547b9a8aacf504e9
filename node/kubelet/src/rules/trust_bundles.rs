//! ClusterTrustBundle projections: selects bundles, and merges their certificates into one PEM file.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::Arc;

use api::selector::LabelSelector;
use k8s_openapi::api::certificates::v1::ClusterTrustBundle;
use k8s_openapi::api::core::v1::ClusterTrustBundleProjection;
use kube::ResourceExt as _;
use x509_parser::pem::Pem;

/// The content of a projection's file: each selected certificate once, in a stable order.
pub(crate) fn project(
    source: &ClusterTrustBundleProjection,
    all: &[Arc<ClusterTrustBundle>],
) -> Result<String, String> {
    let selector = serde_json::to_value(&source.label_selector).unwrap_or_default();
    let selector = LabelSelector::from_object(&selector).map_err(|error| error.to_string())?;
    let is_selected = |bundle: &&Arc<ClusterTrustBundle>| match &source.name {
        Some(name) => bundle.metadata.name.as_ref() == Some(name),
        None => {
            bundle.spec.signer_name == source.signer_name
                && selector.matches(|key| bundle.labels().get(key).map(String::as_str))
        }
    };
    let mut selected = all.iter().filter(is_selected).peekable();
    if selected.peek().is_none() && source.optional != Some(true) {
        return Err(match &source.name {
            Some(name) => format!("clustertrustbundle {name:?} not found"),
            None => "combination of signerName and labelSelector matched zero ClusterTrustBundles"
                .to_owned(),
        });
    }
    let certificates: BTreeSet<Vec<u8>> = selected
        .flat_map(|bundle| {
            Pem::iter_from_buffer(bundle.spec.trust_bundle.as_bytes()).map_while(Result::ok)
        })
        .map(|block| block.contents)
        .collect();
    Ok(certificates
        .iter()
        .map(|der| pki::certificate_pem(der))
        .collect())
}

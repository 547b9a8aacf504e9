//! ClusterTrustBundle projections: selects bundles, and merges their certificates into one PEM file.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::sync::Arc;

use api::selector::{LabelSelector, SelectorError};
use k8s_openapi::api::certificates::v1::ClusterTrustBundle;
use k8s_openapi::api::core::v1::ClusterTrustBundleProjection;
use kube::ResourceExt as _;
use x509_parser::pem::Pem;

/// Why a projection has no content.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(transparent)]
    Selector(#[from] SelectorError),
    #[error("clustertrustbundle {0:?} not found")]
    NotFound(String),
    #[error("combination of signerName and labelSelector matched zero ClusterTrustBundles")]
    NoMatch,
}

/// The content of a projection's file: each selected certificate once, in a stable order.
pub(crate) fn project(
    source: &ClusterTrustBundleProjection,
    all: &[Arc<ClusterTrustBundle>],
) -> Result<String, Error> {
    let selector = serde_json::to_value(&source.label_selector).unwrap_or_default();
    let selector = LabelSelector::from_object(&selector)?;
    let is_selected = |bundle: &&Arc<ClusterTrustBundle>| match &source.name {
        Some(name) => bundle.metadata.name.as_ref() == Some(name),
        None => {
            bundle.spec.signer_name == source.signer_name
                && selector.matches(|key| bundle.labels().get(key).map(String::as_str))
        }
    };
    let mut selected = all.iter().filter(is_selected).peekable();
    if selected.peek().is_none() && source.optional != Some(true) {
        return Err(source.name.clone().map_or(Error::NoMatch, Error::NotFound));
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

//! Objects that cannot be decrypted. Admission must not take one for absent, or a lost key would switch policies off.

use std::sync::atomic::Ordering;

use super::Cache;
use super::guards::ADMISSION;
use crate::storage::encoding::Unreadable;

/// The prefixes of the resources that restrict writes in one namespace.
const NAMESPACED: [&str; 2] = ["limitranges", "resourcequotas"];

impl Cache {
    /// Fails if an object that may restrict writes in this namespace cannot be decrypted.
    pub(crate) fn check_admission_objects(&self, namespace: &str) -> Result<(), Unreadable> {
        if !self.has_corrupt.load(Ordering::SeqCst) {
            return Ok(());
        }
        let namespace = format!("{namespace}/");
        let cluster_wide = ADMISSION.map(|resource_prefix| (resource_prefix, ""));
        let namespaced = NAMESPACED.map(|resource_prefix| (resource_prefix, namespace.as_str()));
        for (resource_prefix, prefix) in cluster_wide.into_iter().chain(namespaced) {
            let snapshot = self.snapshot(resource_prefix);
            let entries = snapshot.from(prefix, "");
            let mut errors = entries.filter_map(|entry| entry.bare.as_ref().err());
            if let Some(error) = errors.find(|error| error.is_undecryptable()) {
                return Err(error.clone());
            }
        }
        Ok(())
    }
}

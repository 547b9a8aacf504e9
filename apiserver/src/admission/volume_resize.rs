//! `PersistentVolumeClaimResize` admission plugin: a PVC may grow only if its StorageClass allows volume expansion.

use api::quota::storage_class;
use api::resource_list;
use serde_json::Value;

use super::plugin::{Lookup, Plugin};
use super::request::{Operation, Request};
use super::unstructured;
use crate::fault::Result;

/// The plugin's name.
pub(crate) const NAME: &str = "PersistentVolumeClaimResize";

/// The `PersistentVolumeClaimResize` admission plugin.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct PersistentVolumeClaimResize;

impl Plugin for PersistentVolumeClaimResize {
    fn name(&self) -> &'static str {
        NAME
    }

    fn handles(&self, operation: Operation) -> bool {
        operation == Operation::Update
    }

    fn validate(
        &self,
        request: &Request<'_>,
        object: Option<&Value>,
        lookup: &dyn Lookup,
    ) -> Result<()> {
        let (true, Some(new), Some(old)) = (
            request.is_main_resource("", "persistentvolumeclaims"),
            object,
            request.old,
        ) else {
            return Ok(());
        };
        let size = |of: &Value| {
            let requests = &of["spec"]["resources"]["requests"];
            resource_list::quantity(&requests["storage"]).unwrap_or_default()
        };
        if size(new) <= size(old) {
            return Ok(());
        }
        if unstructured::text(&old["status"]["phase"]) != "Bound" {
            let why = "Only bound persistent volume claims can be expanded";
            return Err(request.forbidden(object, why));
        }
        let class = storage_class(new);
        let grows = !class.is_empty()
            && class == storage_class(old)
            && lookup
                .get("storage.k8s.io", "storageclasses", "", class)
                .is_some_and(|class| class["allowVolumeExpansion"] == true);
        if grows {
            return Ok(());
        }
        let why = "only dynamically provisioned pvc can be resized and the storageclass that provisions \
                   the pvc must support resize";
        Err(request.forbidden(object, why))
    }
}

#[cfg(test)]
mod tests;

//! The merge of a MutatingAdmissionPolicy's apply configuration: server-side apply without field ownership.

use std::borrow::Cow;

use serde_json::Value;

use super::manager::ApplyError;
use super::typed::{Duplicates, Typed};
use crate::schema::{Schema, TypeId};

/// Returns `live` with everything that `configuration` sets.
///
/// # Errors
/// One of them does not follow the schema, or the configuration sets an atomic list, map or struct, which would drop
/// whatever it does not mention. The messages match Kubernetes.
pub fn merge_configuration(
    schema: &Schema,
    id: TypeId,
    live: &Value,
    configuration: &Value,
) -> Result<Value, ApplyError> {
    let typed = |value, duplicates| Typed::new(schema, id, Cow::Borrowed(value), duplicates);
    let configuration = typed(configuration, Duplicates::Refused).map_err(|errors| {
        ApplyError::Failed(format!(
            "failed to convert patch object to typed object: {errors}"
        ))
    })?;
    let atomics = configuration.atomics();
    if !atomics.is_empty() {
        return Err(ApplyError::Malformed(format!(
            "invalid ApplyConfiguration: may not mutate atomic arrays, maps or structs: {}",
            atomics.join(", ")
        )));
    }
    let live = typed(live, Duplicates::Allowed).map_err(|errors| {
        ApplyError::Failed(format!(
            "failed to convert original object to typed object: {errors}"
        ))
    })?;
    Ok(live.merge(&configuration).value.into_owned())
}

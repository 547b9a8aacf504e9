//! Errors of server-side apply, including field ownership conflicts and their messages.

use std::collections::BTreeMap;
use std::fmt;

use super::owners::ManagerKey;
use super::prune::PruneError;
use super::versions::ConvertError;
use crate::apply::fields::FieldSet;
use crate::apply::typed::Errors;
use crate::go;
use crate::status::tally::Tally;

/// Why an apply is rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ApplyError {
    /// Others own fields that it changes: HTTP status 409, reason `Conflict`, with a cause for each field.
    #[error("{0}")]
    Conflicts(Conflicts),
    /// An invalid patch: HTTP status 400.
    #[error("{0}")]
    Malformed(String),
    /// An object that does not follow the schema, and what else Kubernetes responds with HTTP status 500.
    #[error("{0}")]
    Failed(String),
}

/// Fields that others own, which an apply without force would change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Conflicts(Vec<Conflict>);

/// A field that another manager owns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Conflict {
    /// The manager's sort key.
    id: String,
    /// The manager as messages name it: `"kubectl" with subresource "status" using apps/v1`.
    pub manager: String,
    /// The field: `.spec.replicas`.
    pub field: String,
}

impl Conflict {
    /// The text of the cause (`type` is `FieldManagerConflict`).
    #[must_use]
    pub fn message(&self) -> String {
        format!("conflict with {}", self.manager)
    }
}

impl Conflicts {
    /// Iterates over the conflicts.
    pub fn iter(&self) -> impl Iterator<Item = &Conflict> {
        self.0.iter()
    }
}

impl fmt::Display for Conflicts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let [Conflict { manager, field, .. }] = self.0.as_slice() {
            return write!(
                f,
                "Apply failed with 1 conflict: conflict with {manager}: {field}"
            );
        }
        let mut managers: BTreeMap<(&str, &str), Vec<&str>> = BTreeMap::new();
        for Conflict { id, manager, field } in &self.0 {
            managers.entry((id, manager)).or_default().push(field);
        }
        let mut lines = Vec::new();
        for ((_, manager), fields) in managers {
            lines.push(format!("conflicts with {manager}:"));
            lines.extend(fields.into_iter().map(|field| format!("- {field}")));
        }
        write!(
            f,
            "Apply failed with {} conflicts: {}",
            self.0.len(),
            lines.join("\n")
        )
    }
}

/// The fields of one manager that an apply would overwrite.
#[derive(Debug)]
pub(super) struct ManagerConflict {
    pub(super) id: String,
    pub(super) owner: ManagerKey,
    pub(super) fields: FieldSet,
}

/// Why the managed fields of a write could not be computed, with Kubernetes' message.
#[derive(Debug, thiserror::Error)]
pub(super) enum TrackError {
    #[error("failed to convert {role} object ({name}) to smd typed: {source}")]
    UpdateSchema {
        role: &'static str,
        name: String,
        source: Errors,
    },
    #[error("failed to create typed {role} object ({name}): {source}")]
    ApplySchema {
        role: &'static str,
        name: String,
        source: Errors,
    },
    #[error(transparent)]
    ConvertLive(#[from] ConvertError),
    #[error("failed to convert new object: {0}")]
    ConvertNew(#[source] ConvertError),
    #[error("failed to compare objects: {0}")]
    Compare(#[source] Errors),
    #[error("failed to get field set: {0}")]
    FieldSet(#[source] Errors),
    #[error("failed to prune fields: {0}")]
    Prune(#[source] PruneError),
    #[error("failed to update ManagedFields ({name}): {source}")]
    Update { name: String, source: Box<Self> },
    #[error("failed to create manager for existing fields: {0}")]
    FirstApply(#[source] Box<Self>),
}

impl From<TrackError> for ApplyError {
    fn from(error: TrackError) -> Self {
        Self::Failed(error.to_string())
    }
}

impl From<&[ManagerConflict]> for Conflicts {
    fn from(by_manager: &[ManagerConflict]) -> Self {
        let mut tally = Tally::default();
        let conflicts = by_manager.iter().flat_map(|conflict| {
            let manager = name(&conflict.owner);
            let mut fields = Vec::new();
            conflict.fields.show_paths("", &mut tally, &mut fields);
            fields.into_iter().map(move |field| Conflict {
                id: conflict.id.clone(),
                manager: manager.clone(),
                field,
            })
        });
        Self(conflicts.collect())
    }
}

/// Formats a manager for a conflict message.
fn name(owner: &ManagerKey) -> String {
    let mut name = go::quote(&owner.manager);
    if !owner.subresource.is_empty() {
        name = format!("{name} with subresource {}", go::quote(&owner.subresource));
    }
    if owner.operation == "Update" {
        name = format!("{name} using {}", owner.api_version);
    }
    name
}

//! The field manager: tracks which manager owns which field across apply and update requests.

mod agent;
mod applying;
mod cap;
mod change;
mod conflict;
mod empty;
mod last_applied;
mod owners;
mod prune;
mod scale;
mod times;
mod updating;
mod versions;

pub use self::agent::manager_of_agent;
pub use self::applying::apply;
pub use self::conflict::{ApplyError, Conflict, Conflicts};
pub use self::empty::empty;
pub use self::owners::{ManagedFieldsError, validate_managed_fields};
pub use self::scale::{Replicas, parent_of, scale_of};
pub use self::times::keep_times;
pub use self::updating::{create_pod, update};
pub use self::versions::{SameSchema, Versions};

use std::sync::LazyLock;

use super::fields::FieldSet;
use crate::schema::{Schema, TypeId};

/// The attributes of a write that field management needs.
#[derive(Clone, Copy)]
pub struct Request<'a> {
    /// The schema of the kind.
    pub schema: &'a Schema,
    /// The type of the object in the version of the request.
    pub id: TypeId,
    /// The request's `apiVersion`, such as `apps/v1`.
    pub api_version: &'a str,
    /// The kind: `Deployment`.
    pub kind: &'a str,
    /// The subresource, `status` for example; empty if there is none.
    pub subresource: &'a str,
    /// The name of the client (`fieldManager`).
    pub manager: &'a str,
    /// The time of the request in RFC 3339, to the second.
    pub now: &'a str,
    /// The subtrees that the registry strategy resets, which the request cannot own.
    pub reset: &'a FieldSet,
    /// Converts the object to the versions that other managers wrote.
    pub versions: &'a dyn Versions,
    /// Whether this is a custom resource. Its empty object has no fields; a built-in kind's has those of Go's zero
    /// value.
    pub custom: bool,
}

/// Fields that no manager owns.
static STRIPPED: LazyLock<FieldSet> = LazyLock::new(|| {
    let metadata = STRIPPED_METADATA.map(|name| format!("metadata.{name}"));
    let mut paths = vec!["apiVersion", "kind", "metadata"];
    paths.extend(metadata.iter().map(String::as_str));
    FieldSet::of(&paths)
});

const STRIPPED_METADATA: [&str; 9] = [
    "name",
    "namespace",
    "creationTimestamp",
    "selfLink",
    "uid",
    "clusterName",
    "generation",
    "managedFields",
    "resourceVersion",
];

#[cfg(test)]
mod tests;

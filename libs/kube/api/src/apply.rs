//! Server-side apply and field management (`metadata.managedFields`).
//!
//! Every write is tracked: [`update`] after a create, update or patch, and [`apply`] for an apply patch, which also
//! merges. Behaviour and messages match Kubernetes' `managedfields` and `structured-merge-diff`.
//!
//! A manager's fields are a set of paths ([`FieldSet`]). The schema says which lists are merged by key, and which lists
//! and maps are atomic ([`typed`]).

mod configuration;
mod element;
mod fields;
mod manager;
mod typed;
mod value;

pub use self::configuration::merge_configuration;
pub use self::element::Path;
pub use self::fields::FieldSet;
pub use self::manager::create_pod;
pub use self::manager::{
    ApplyError, Conflict, Conflicts, ManagedFieldsError, Replicas, Request, SameSchema, Versions,
    apply, empty, keep_times, manager_of_agent, parent_of, scale_of, update,
    validate_managed_fields,
};

/// The deepest nesting of objects that are stored: managed fields are as deep as the object, and lie within it.
const STORED_DEPTH: usize = crate::wire::nesting::MANAGED_NESTING;

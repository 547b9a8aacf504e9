//! The options of a deletion, and the part of a strategy that says how a kind is deleted.

use jiff::Timestamp;
use serde_json::Value;

/// The finalizer of orphaning deletion: dependents are kept and lose their owner reference.
pub(crate) const ORPHAN: &str = "orphan";
/// The finalizer of foreground deletion: dependents are deleted first.
pub(crate) const FOREGROUND: &str = "foregroundDeletion";

/// The propagation policy, which decides what happens to dependents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Propagation {
    /// Dependents are kept.
    Orphan,
    /// Dependents are deleted afterwards by the garbage collector.
    Background,
    /// Dependents are deleted before the owner.
    Foreground,
}

/// Validated `DeleteOptions`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Options {
    /// The grace period, in seconds.
    pub grace: Option<i64>,
    /// The propagation policy, which decides what happens to dependents.
    pub propagation: Option<Propagation>,
    /// `orphanDependents`, the deprecated form of `propagation`.
    pub orphans: Option<bool>,
    /// The UID precondition.
    pub uid: Option<String>,
    /// The resource version precondition.
    pub revision: Option<String>,
    /// Whether this is a dry run.
    pub is_dry: bool,
}

/// How the objects of a kind are deleted.
pub(crate) struct Deletion {
    /// Whether the response holds the deleted object instead of a `Status`.
    pub(crate) returns_object: bool,
    /// The policy of a request that names none. `None` if the kind cannot have dependents.
    pub(crate) default_propagation: Option<Propagation>,
    /// The warning for a request that names no policy.
    pub(crate) default_propagation_warning: Option<&'static str>,
    /// For kinds with graceful deletion: the grace period of an object, given the requested one.
    pub(crate) grace_period: Option<GracePeriod>,
    /// For kinds whose content a controller deletes first.
    pub(crate) termination: Option<Termination>,
    /// Whether something other than `metadata.finalizers` keeps a terminating object.
    pub(crate) is_held: fn(&Value) -> bool,
}

type GracePeriod = fn(&Value, Option<i64>) -> i64;

/// The first deletion of a Namespace or a CRD, which only marks it.
pub(crate) struct Termination {
    /// Changes the object, before it gets its `deletionTimestamp`.
    pub(crate) begin: fn(&mut Value, &Options, Timestamp),
    /// How the message of an unmet precondition begins. The two kinds differ in its case.
    pub(crate) precondition_failed: &'static str,
}

impl Deletion {
    /// Immediate deletion with background garbage collection.
    pub(super) const DEFAULT: Self = Self {
        returns_object: false,
        default_propagation: Some(Propagation::Background),
        default_propagation_warning: None,
        grace_period: None,
        termination: None,
        is_held: |_| false,
    };

    /// The same, with the object in the response.
    pub(super) const RETURNS_OBJECT: Self = Self {
        returns_object: true,
        ..Self::DEFAULT
    };
}

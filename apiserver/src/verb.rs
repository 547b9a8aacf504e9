//! Handlers of the API verbs, and the logic they share.

// Modules by layer, from the top. They have no cycles.

// The handlers.
pub mod bind;
pub(crate) mod component_status;
pub mod create;
pub(crate) mod delete;
pub(crate) mod eviction;
pub(crate) mod frames;
pub mod get;
pub(crate) mod list;
pub(crate) mod review;
pub(crate) mod scale;
pub mod update;
pub mod watch;

// What a request asks to be done to an object.
mod apply;
mod edit;
mod replacement;
mod unsafe_delete;
pub(crate) mod write_options;

// The steps of a write.
pub(crate) mod admit;
pub(crate) mod allocation;
mod baseline;
mod disruption;
mod sections;
pub(crate) mod store;
pub(crate) mod strategy;
mod unenforced;

// Bodies and options, and what reads and writes share.
mod convert;
pub(crate) mod corrupt;
pub mod decode;
pub(crate) mod deletion;
mod freshness;
pub(crate) mod managed_fields;
pub mod options;
pub(crate) mod outdated;
mod owner_references;
pub mod patch;
pub(crate) mod selector;

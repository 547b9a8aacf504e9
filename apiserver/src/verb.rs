//! Handlers of the API verbs, and the logic they share.

// Modules by layer, from the top. They have no cycles.

// The handlers.
pub mod bind;
pub(crate) mod component_status;
pub mod create;
pub mod delete;
pub mod eviction;
pub mod frames;
pub mod get;
pub mod list;
pub mod review;
pub mod scale;
pub mod update;
pub mod watch;

// What a request asks to be done to an object.
mod apply;
mod edit;
mod replacement;
mod unsafe_delete;
pub(crate) mod write_options;

// The steps of a write.
pub mod admit;
pub(crate) mod allocation;
mod baseline;
mod disruption;
mod sections;
pub mod store;
pub mod strategy;
mod unenforced;

// Bodies and options, and what reads and writes share.
mod convert;
pub(crate) mod corrupt;
pub mod decode;
pub mod deletion;
mod freshness;
pub mod managed_fields;
pub mod options;
pub(crate) mod outdated;
mod owner_references;
pub mod patch;
pub mod selector;

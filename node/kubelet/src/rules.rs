//! A pod's admission, CRI configs, planned actions and status.

pub(crate) mod admit;
pub(crate) mod container;
pub mod dns;
pub(crate) mod downward_api;
pub(crate) mod env;
pub(crate) mod evicted;
pub(crate) mod hosts;
pub(crate) mod plan;
pub(crate) mod resize;
pub(crate) mod restart;
pub mod sandbox;
pub(crate) mod security;
pub(crate) mod status;
pub(crate) mod stop_annotations;
pub(crate) mod trust_bundles;

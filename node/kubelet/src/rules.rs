//! Rules for a pod's admission, projected files and status.

pub(crate) mod evicted;
pub(crate) mod resize;
pub(crate) mod stop_annotations;
pub(crate) mod trust_bundles;

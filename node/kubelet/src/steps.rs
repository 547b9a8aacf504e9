//! The steps of a pod sync, which a pod worker runs.

pub(crate) mod csi;
pub(crate) mod hook;
pub(crate) mod pod_certificates;
pub(crate) mod probe;
pub(crate) mod runtime_features;
pub mod volume;

//! The caches and managers that the loops and the pod workers share.

pub(crate) mod csi_state;
pub(crate) mod devices;
pub(crate) mod dra;
pub(crate) mod image;
pub(crate) mod log_links;
pub(crate) mod pod_files;
pub(crate) mod shared;
pub(crate) mod table;
pub(crate) mod tokens;

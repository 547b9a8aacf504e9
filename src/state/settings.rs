//! A cluster's settings: their flags, and their records in the data directory.

pub(crate) mod addons;
pub(crate) mod cluster_cidr;
pub(crate) mod encryption;
pub(crate) mod floating;
pub(crate) mod imported;
pub(crate) mod log;
pub(crate) mod network;
pub(crate) mod protections;
mod record;
pub(crate) mod role_args;
pub(crate) mod service_cidr;
pub(crate) mod wireguard;

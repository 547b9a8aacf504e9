//! A machine's state: its data directory, its config files, and the settings and record of its cluster.

pub(crate) mod admin_kubeconfig;
pub(crate) mod certificates;
pub(crate) mod cluster_record;
pub(crate) mod config;
pub(crate) mod data_dir;
pub(crate) mod document;
pub(crate) mod key_digests;
pub(crate) mod release;
pub(crate) mod settings;
pub(crate) mod user_kubeconfig;

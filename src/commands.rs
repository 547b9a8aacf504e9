//! The commands: their arguments and their output. None imports another.

pub(crate) mod cluster;
pub(crate) mod completion;
pub(crate) mod doctor;
pub(crate) mod down;
pub(crate) mod help;
pub(crate) mod image;
pub(crate) mod import;
pub(crate) mod install;
pub(crate) mod join;
pub(crate) mod keys;
pub(crate) mod kubeconfig;
pub(crate) mod kubectl;
pub(crate) mod other_tools;
pub(crate) mod rootless;
pub(crate) mod server;
pub(crate) mod service;
pub(crate) mod snapshot;
pub(crate) mod status;
pub(crate) mod token;
pub(crate) mod up;
pub(crate) mod upgrade;
pub(crate) mod version;
pub(crate) mod volume;

//! `etcd service`: runs a member as a systemd service. `pintle service install etcd` calls the same code.
//!
//! The unit and the settings file are those of the store's .deb. Nothing is written until the settings have passed all
//! checks, a failed start is rolled back, and no data is ever removed.

mod error;
mod settings;
mod unit;

mod check;
mod plan;

mod install;

mod command;

pub use command::run;
pub use install::{install, uninstall};

//! The host and the terminal.

pub(crate) mod caller;
pub(crate) mod clock;
pub(crate) mod container;
pub(crate) mod ip_family;
pub(crate) mod machine;
pub(crate) mod memory;
pub(crate) mod output_owner;
pub(crate) mod probe;
pub(crate) mod progress;
pub(crate) mod runtime;
pub(crate) mod shell;
pub(crate) mod sudo;
pub(crate) mod table;

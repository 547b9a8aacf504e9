//! Raft consensus, built on raft-rs.
//!
//! [`driver::Driver`] solely owns the Raft state machine: it takes events and returns actions (persist, apply, send).
//! It does no I/O and reads no clock, so the simulation can drive it as well as [`engine`], which runs it on a
//! dedicated thread or inline on the caller's. raft-rs types do not leave this module.

pub(crate) mod apply_task;
mod convert;
pub mod driver;
mod engine;
mod entry;
mod error;
mod fast_path;
mod handle;
mod link;
mod log;
mod logger;
mod outbox;
mod persist;
mod thread;

pub(crate) use driver::Progress;
pub use driver::{Committed, Driver, Event, Kind, Received, Settings};
pub use engine::{GATHER, QUIET};
pub(crate) use entry::{change_entry, read_entry};
pub use error::LostLog;
pub(crate) use handle::Handle;
pub use link::Link;
pub use log::Boot;
pub(crate) use outbox::BULK_PROPOSAL_BYTES;
pub use outbox::Outbox;
pub use persist::{Gathered, Job, gather};
pub use thread::Start;
pub(crate) use thread::start;

pub use crate::cluster::conf_change::Change;
pub use crate::outcome::{ProposeError, ReadError};

#[cfg(test)]
mod tests;

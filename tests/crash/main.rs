//! Crash tests: kills under load, damaged files, full disks and hostile clients.
//!
//! All are black-box tests of the real binary. Full disks need mount namespaces, and so root or unprivileged user
//! namespaces.
#![allow(clippy::unwrap_used, reason = "tests fail by panicking")]

mod client;
mod copy;
mod durability;
mod faults;
mod images;
mod rounds;
mod start;
mod wrapped;

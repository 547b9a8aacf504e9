//! Black-box tests of the store's processes and files against those of the real etcd.
//!
//! The real binaries are built by `cargo xtask peers`, ours by `cargo build`.
#![allow(clippy::unwrap_used, reason = "test helpers fail by panicking")]

mod released;
mod snapshot;

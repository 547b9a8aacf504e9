//! Tests the runtime through CRI, with real pods. Needs root; each test runs in its own namespaces and cleans up.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on ends")]

mod layout;
mod node;

mod cdi;
mod devices;
mod full_disk;
mod host_files;
mod inheritance;
mod launcher;
mod lifecycle;
mod limits;
mod metrics;
mod mount_points;
mod mounts;
mod oci;
mod process;
mod propagation;
mod restart;
mod rootfs;
mod seccomp;
mod security;
mod streams;
mod users;

//! The harness for process-level tests: starts servers as child processes, on ephemeral ports and in temporary
//! directories, and cleans them up however the test ends.
//!
//! - [`Server`]: one etcd-compatible member. It is configured only with etcd's flags, so the same test runs against
//!   Pintle and against etcd.
//! - [`Cluster`]: several members, which can be killed, paused and replaced, and partitioned by cutting [`Links`].
//! - [`peers`]: paths of the reference etcd, etcdctl and etcdutl; [`binary`]: paths of Pintle's.
//! - [`Kubernetes`]: an API server with its store; [`netns`]: private network namespaces.
//! - [`script`]: shell commands with their expected output; [`image`]: a container image; [`Registry`]: a registry to
//!   pull it from; [`Containerd`]: an external runtime to run it.
//! - [`eventually`]: poll a condition with a timeout, in place of a sleep.
//! - [`fuzz_decoder`]: fuzz a decoder with mutated seeds.
//! - [`output`]: run a command to completion, with a timeout.
//!
//! The workspace's own tests also use items that are hidden here, because they may change:
//!
//! - `ControlPlane` and `ApiServer`: Kubernetes without a node; `machines`: whole machines in network namespaces.
//! - `Process`: what every fixture runs its programs with. It prints the end of its log if the test fails.
//! - `wait_until` and `wait_for`: poll until `DEADLINE`, and then fail the test.
//! - `growth`: tells a leak from a resource that levels off.
//! - `build`: Go programs and Python environments; `skipped`: report a check that cannot run.
//!
//! Nothing here speaks the etcd protocol: tests bring the client they want to test with.
//!
//! Invariants: traffic stays on 127.0.0.1 or in private namespaces; a process is killed by its PID and never by name;
//! a dropped [`Server`] leaves neither a process nor a file behind.

pub mod bucket;
pub mod build;
mod cluster;
mod command;
mod containerd;
mod control_plane;
mod dialer;
mod error;
mod fuzz;
pub mod growth;
mod http;
pub mod image;
mod kubernetes;
mod links;
pub mod machines;
pub mod netns;
pub mod page;
pub mod peers;
mod ports;
mod process;
mod registry;
pub mod script;
mod server;
mod skip;
mod termination;
mod wait;

#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};

pub use cluster::{Cluster, ClusterOptions, Host};
pub use command::{output, tool};
pub use containerd::Containerd;
pub use error::Error;
pub use fuzz::{change, fuzz_decoder};
pub use http::get;
pub use kubernetes::Kubernetes;
pub use links::Held;
pub use ports::free_port;
pub use process::signal;
pub use registry::Registry;
pub use rustix::process::Signal;
pub use server::{Options, Server};
pub use wait::{eventually, eventually_async, uninterrupted};

pub use crate::{
    command::succeed,
    control_plane::{ApiServer, ControlPlane},
    process::{Process, tail},
    skip::{is_root, released_binary, skipped},
    wait::{DEADLINE, wait_for, wait_for_async, wait_for_ok, wait_until},
};

/// Finds one of our own built binaries, such as `etcd` or `etcdctl`.
///
/// The environment variable `PINTLE_TEST_<NAME>` (`PINTLE_TEST_ETCD`, ...) takes precedence, so that a suite can run
/// against another server. The default is in the running test's build directory (`target/debug/etcd` or
/// `target/release/etcd`).
///
/// # Errors
/// [`Error::NoBinary`] when there is no such file; the text names the command that builds it.
pub fn binary(name: &str) -> Result<PathBuf, Error> {
    let variable = format!("PINTLE_TEST_{}", name.to_uppercase().replace('-', "_"));
    let path = match std::env::var_os(&variable) {
        Some(path) => PathBuf::from(path),
        None => build_dir()?.join(name),
    };
    if path.is_file() {
        return Ok(path);
    }
    Err(Error::NoBinary {
        path,
        hint: format!("build it by `cargo build`, or set {variable}"),
    })
}

/// The API server's flag for `PINTLE_TEST_SHORT_PATHS`, if that is set.
#[must_use]
pub fn short_paths_flag() -> Option<String> {
    let value = std::env::var("PINTLE_TEST_SHORT_PATHS").ok()?;
    Some(format!("--short-paths={value}"))
}

/// A command that starts the container runtime. `PINTLE_TEST_PINTLE_RUNTIME` may name a `pintle`, which has it as a role.
///
/// # Errors
/// As [`binary`].
pub fn runtime_command() -> Result<std::process::Command, Error> {
    let program = binary("pintle-runtime")?;
    let mut command = std::process::Command::new(&program);
    if program.ends_with("pintle") {
        command.arg("runtime");
    }
    Ok(command)
}

/// The server under test and the baseline: the given paths, by default Pintle and the real etcd.
///
/// # Errors
/// [`Error::NoBinary`], as [`binary`] and [`peers::etcd`].
pub fn sides(ours: Option<&Path>, theirs: Option<&Path>) -> Result<(PathBuf, PathBuf), Error> {
    let ours = ours.map_or_else(|| binary("etcd"), |path| Ok(path.to_owned()))?;
    let theirs = theirs.map_or_else(peers::etcd, |path| Ok(path.to_owned()))?;
    Ok((ours, theirs))
}

/// The build directory of the running test: `target/<profile>`. It holds the binaries, and its `deps` the test
/// executables.
///
/// # Errors
/// [`Error::Io`] when the path of the running executable cannot be read.
pub(crate) fn build_dir() -> Result<PathBuf, Error> {
    let exe =
        std::env::current_exe().map_err(Error::io("find the running test", "/proc/self/exe"))?;
    let dir = exe.parent().unwrap_or(Path::new("/"));
    let dir = if dir.ends_with("deps") {
        dir.parent().unwrap_or(dir)
    } else {
        dir
    };
    Ok(dir.to_path_buf())
}

/// The workspace's target directory, which holds `peers/bin` and the clients' build outputs:
/// the parent of [`build_dir`].
///
/// # Errors
/// As [`build_dir`].
pub fn target_dir() -> Result<PathBuf, Error> {
    let dir = build_dir()?;
    Ok(dir.parent().unwrap_or(&dir).to_path_buf())
}

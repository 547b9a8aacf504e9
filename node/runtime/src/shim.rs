//! The shim: one small process per pod that holds the pod's namespaces, starts its containers, writes their logs and
//! keeps their exit codes. Containers therefore outlive the server, and a restarted server finds them unchanged.
//!
//! The shim is single-threaded: namespaces are per thread, and every extra thread would cost memory in every pod. Its
//! mounts are in its own mount namespace and disappear when it exits.

mod attached;
mod children;
mod container;
mod exec;
pub(crate) mod files;
pub(crate) mod launcher;
mod log;
mod namespaces;
mod oci;
mod pod;
mod requests;
mod sysctls;

use std::ffi::OsString;
use std::process::ExitCode;

/// The hidden subcommand with which the binary re-executes itself: `<binary> pintle-shim …`.
pub const ROLE: &str = "pintle-shim";

/// Runs the hidden subcommand: `launcher` forks shims, `pod` is one, `init` a container process, `pause` the reaper of
/// a pod with a shared PID namespace, `namespaces` creates a user namespace, and `bundle` and `oci` start a container
/// with an external runtime. The first argument is the subcommand's name.
#[must_use]
pub fn run(arguments: Vec<OsString>) -> ExitCode {
    let result = match arguments.get(1).and_then(|value| value.to_str()) {
        Some(launcher::NAME) => launcher::run(),
        Some("pod") => pod::run(),
        Some("namespaces") => namespaces::run_helper(),
        Some("init") => crate::init::run(),
        Some("bundle") => crate::init::bundle::run(),
        Some("oci") => crate::init::oci::run(),
        Some("pause") => crate::init::pause::run(),
        _ => Err(std::io::Error::other(
            "internal command, not meant to be run directly",
        )),
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            use std::io::Write as _;
            // A failure to write to stderr cannot be reported.
            let _ = writeln!(std::io::stderr(), "{ROLE}: {error}");
            ExitCode::FAILURE
        }
    }
}

/// Sends a signal to a child. One that has exited is unaffected: its PID cannot be reused until it is reaped, and then
/// it is no longer tracked.
fn signal(pid: i32, signal: rustix::process::Signal) {
    if let Some(pid) = rustix::process::Pid::from_raw(pid) {
        let _ = rustix::process::kill_process(pid, signal);
    }
}

/// Writes an error to the shim's own log, when there is no request to respond to.
fn log_error(text: &str) {
    use std::io::Write as _;
    let _ = writeln!(std::io::stderr(), "{text}");
}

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
mod log;
mod pod;
mod requests;

use std::ffi::OsString;
use std::process::ExitCode;

/// The hidden role under which the binary starts itself anew: `<binary> pintle-shim …`.
pub const ROLE: &str = "pintle-shim";

/// Plays the hidden roles: `pod` is a shim, `init` a process of a container, `pause` reaps in
/// pods whose containers share their processes. The first argument is the name of the role.
#[must_use]
pub fn run(arguments: Vec<OsString>) -> ExitCode {
    let result = match arguments.get(1).and_then(|what| what.to_str()) {
        Some("pod") => pod::run(),
        Some("init") => crate::init::run(),
        Some("pause") => crate::init::pause(),
        _ => Err(std::io::Error::other(
            "internal command, not meant to be run directly",
        )),
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            use std::io::Write as _;
            // Without a stderr there is nobody to tell.
            let _ = writeln!(std::io::stderr(), "{ROLE}: {error}");
            ExitCode::FAILURE
        }
    }
}

/// Sends a signal to a child. One that has ended meanwhile is left alone: until it is reaped its
/// number belongs to nobody else, and then it is in no list any more.
fn signal(pid: i32, signal: rustix::process::Signal) {
    if let Some(pid) = rustix::process::Pid::from_raw(pid) {
        let _ = rustix::process::kill_process(pid, signal);
    }
}

/// Leaves a line in the shim's own log, since there is nobody to answer.
fn complain(text: &str) {
    use std::io::Write as _;
    let _ = writeln!(std::io::stderr(), "{text}");
}

//! `etcdctl`, the command-line client of the store, and `etcdutl` in [`utl`].
//!
//! `etcdctl` has the commands, output, error messages and exit codes of etcdctl 3.7.
//!
//! [`run`] takes everything from its caller (arguments, environment, streams, clocks) and returns an exit code, so one
//! process can run it many times: the multi-call binary, tests and the `etcdctl` binary all call it.
//!
//! In one invocation, `cli` finds the command in the tree of `command`, `flag` parses its flags, `session` adds the
//! `ETCDCTL_*` variables, `client` calls the servers, and a printer from `print` writes the response.
//!
//! With `ETCDCTL_API=2` it acts as etcdctl 3.4 for the etcd v2 API instead; see [`v2`].
//!
//! Keys and values stay raw bytes from the command line to stdout; only messages on stderr are converted to valid UTF-8.
//!
//! The modules are listed by layer, lowest first. None imports from a higher layer, and there is no cycle.

use std::ffi::OsString;
use std::io::{ErrorKind, Write};
use std::os::unix::ffi::OsStringExt;

// Utilities.
mod env;
mod exit;
mod flag;
mod go;
pub mod io;
mod key_range;
mod log;
mod password;
mod progress;
mod shell;
mod words;

// Global flags, the client and the printers.
mod client;
mod globals;
mod print;
mod session;

// Live migration.
mod migration;

// The types of the command tree, and its help.
mod help;
mod tree;

// The v3 commands.
mod child;
mod command;

// Entry points.
mod cli;
pub mod utl;
mod v2;

pub use crate::env::Env;
pub use crate::io::Io;

use crate::command::lock::supervisor;
use crate::exit::Failure;
use crate::session::{Session, environment};

/// The etcd version that this client is compatible with.
pub(crate) const VERSION: &str = "3.7.1";
/// The etcd API version.
pub(crate) const API_VERSION: &str = "3.7";

/// Like [`run`], as the whole of this process. The program must call it whenever it is executed as `etcdctl`, because
/// `lock` executes it again to supervise a job.
pub fn run_program(args: impl IntoIterator<Item = OsString>) -> u8 {
    let args = Vec::from_iter(args);
    let io = &mut Io::process();
    if args.first().is_none_or(|it| it != supervisor::ARGUMENT) {
        return run(args, &Env::of_program(), io);
    }
    match supervisor::run(&args[1..]) {
        Ok(()) => exit::SUCCESS,
        Err(why) => finish(supervisor::failure(why), io),
    }
}

/// Runs one command line (`args` without the program's name) and returns its exit code, one of
/// [`exit`]'s or a child's. Must not be called from within an async runtime.
pub fn run(args: impl IntoIterator<Item = OsString>, env: &Env, io: &mut Io) -> u8 {
    let argv: Vec<Vec<u8>> = args.into_iter().map(OsString::into_vec).collect();
    let outcome = if env.get(environment::API).is_some_and(|v| v == "2") {
        v2::execute(&argv, &env.without(environment::API), io)
    } else {
        let mut session = Session {
            argv: argv.clone(),
            io,
            env,
            inherited: Vec::new(),
            is_watch: false,
        };
        cli::execute(&mut session, &argv)
    };
    let outcome = outcome.and_then(|()| Ok(io.stdout.flush()?));
    match outcome {
        Ok(()) => exit::SUCCESS,
        Err(failure) => finish(failure, io),
    }
}

/// Prints the error, if any, after flushing earlier output, and returns the exit code. A broken pipe is not reported.
fn finish(failure: Failure, io: &mut Io) -> u8 {
    let (code, text) = match failure {
        Failure::Message { code, text } => (code, Some(text)),
        Failure::Silent(code) => (code, None),
        Failure::Output(why) if why.kind() == ErrorKind::BrokenPipe => return exit::PIPE,
        Failure::Output(why) => (exit::ERROR, Some(why.to_string())),
    };
    // An error here has nowhere left to be reported.
    let _ = io.stdout.flush();
    if let Some(text) = text {
        let _ = writeln!(io.stderr, "Error: {text}");
    }
    let _ = io.stderr.flush();
    code
}

//! The error type of the test harness. Tests print it, so each message says what to do next.

use std::io;
use std::path::PathBuf;
use std::process::ExitStatus;
use std::time::Duration;

/// Why a process, file or tool that a test needs is unavailable.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A binary is missing; `hint` names the command that builds it.
    #[error("no binary at {path}: {hint}", path = path.display())]
    NoBinary {
        /// The expected path.
        path: PathBuf,
        /// How to build it.
        hint: String,
    },
    /// A toolchain is missing; `hint` says what to install.
    #[error("`{name}` is not installed: {hint}")]
    NoTool {
        /// The command that is not on the `PATH`.
        name: String,
        /// What to install.
        hint: String,
    },
    /// The server process exited before it was ready.
    #[error("{command} exited before it was ready ({status}); the end of its log:\n{log}")]
    Exited {
        /// The whole command line.
        command: String,
        /// The exit status.
        status: ExitStatus,
        /// The tail of its log.
        log: String,
    },
    /// The server process runs, but is not ready in time.
    #[error("{command} was not ready within {limit:?}; the end of its log:\n{log}")]
    NotReady {
        /// The whole command line.
        command: String,
        /// How long the harness waited.
        limit: Duration,
        /// The tail of its log.
        log: String,
    },
    /// A process outlived its deadline; it has been killed.
    #[error("{command} did not exit within {limit:?}; its output so far:\n{output}")]
    Deadline {
        /// The command line.
        command: String,
        /// How long the harness waited.
        limit: Duration,
        /// Its stdout and stderr so far.
        output: String,
    },
    /// An HTTP response is malformed.
    #[error("no HTTP response from {url}: {reason}")]
    Http {
        /// The requested URL.
        url: String,
        /// An excerpt of the response.
        reason: String,
    },
    /// A command in a private network namespace failed.
    #[error(
        "failed in a private network namespace (which requires root and the package iproute2):\n{output}"
    )]
    Network {
        /// Its output.
        output: String,
    },
    /// A script failed.
    #[error("a script failed:\n{output}")]
    Script {
        /// Its output.
        output: String,
    },
    /// A system call failed.
    #[error("cannot {action} {subject}")]
    Io {
        /// The step that failed.
        action: &'static str,
        /// The object of that step.
        subject: String,
        /// The OS error.
        source: io::Error,
    },
}

impl Error {
    /// Makes a closure for `map_err` which keeps the step and its subject.
    pub(crate) fn io(
        action: &'static str,
        subject: impl Into<String>,
    ) -> impl FnOnce(io::Error) -> Error {
        let subject = subject.into();
        move |source| Error::Io {
            action,
            subject,
            source,
        }
    }
}

/// Returns the value, or fails the test. Unlike `unwrap`, it keeps the lines of a log apart.
#[track_caller]
pub(crate) fn or_fail<T>(result: Result<T, Error>) -> T {
    match result {
        Ok(value) => value,
        Err(ref error @ Error::Io { ref source, .. }) => panic!("{error}: {source}"),
        Err(error) => panic!("{error}"),
    }
}

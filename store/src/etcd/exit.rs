//! Exit paths of the `etcd` command: what is printed or logged on failure, and the exit codes.

use super::log_notices;
use crate::config::{Error, LogConfig, Notice, USAGE, help_text};
use crate::logging::{self, Json};
use crate::version;
use std::io::Write as _;
use std::process::ExitCode;

/// Reports a configuration error on the same stream as etcd.
pub(super) fn configuration(
    error: &Error,
    log: &LogConfig,
    notices: &[Notice],
    arguments: &[String],
) -> ExitCode {
    // If the stream is closed, only the exit code reports the error.
    let _ = match error {
        Error::Version => write!(std::io::stdout(), "{}", version::report()),
        Error::Help => write!(std::io::stderr(), "{USAGE}")
            .and_then(|()| write!(std::io::stdout(), "{}", help_text())),
        Error::Usage(text) => write!(std::io::stderr(), "{text}\n{USAGE}"),
        Error::Plain(text) => writeln!(std::io::stderr(), "{text}"),
        _ => {
            if logging::install(log).is_err() {
                // The configured logging is unavailable, so log to stderr.
                let _ = logging::install(&LogConfig::default());
            }
            log_notices(notices);
            logged(error, arguments);
            Ok(())
        }
    };
    ExitCode::from(error.exit_code())
}

/// Logs the error with the message etcd has for its kind.
fn logged(error: &Error, arguments: &[String]) {
    if let Error::Conflict(variable) = error {
        let message = "conflicting environment variable is shadowed by corresponding command-line \
                       flag (either unset environment variable or disable flag))";
        tracing::error!(fatal = true, "environment-variable" = variable, "{message}");
        return;
    }
    tracing::info!(args = ?Json(arguments), "Running: ");
    match error {
        Error::Start(_) => tracing::error!(fatal = true, %error, "failed to start"),
        _ => tracing::warn!(%error, "failed to verify flags"),
    }
    if *error == Error::NoAdvertisedUrls {
        tracing::warn!(%error, "advertise client URLs are not set");
    }
}

/// Reports a member that failed while running.
pub(super) fn running(error: &str) -> ExitCode {
    tracing::error!(fatal = true, error, "member stopped with an error");
    ExitCode::FAILURE
}

/// Reports a member that failed to start.
pub(super) fn start(error: &str) -> ExitCode {
    tracing::error!(fatal = true, error, "failed to start");
    ExitCode::FAILURE
}

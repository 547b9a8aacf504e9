//! Exit codes and error reporting of the v2 commands.

use std::io::Write as _;

use super::client::Error;
use crate::exit::{Done, Failure};
use crate::io::Io;

/// Invalid arguments, and any error without its own code.
pub(super) const BAD_ARGS: u8 = 1;
/// No endpoint is reachable to sync the member list.
pub(super) const BAD_CONNECTION: u8 = 2;
/// No command of that name.
pub(super) const NO_TOPIC: u8 = 3;
/// The server rejected, or could not be reached.
pub(super) const SERVER: u8 = 4;
/// Some members are unhealthy.
pub(super) const UNHEALTHY: u8 = 5;

/// Prints the bare message and fails.
pub(super) fn plain<T>(io: &mut Io, text: &str) -> Result<T, Failure> {
    io.stdout.flush()?;
    writeln!(io.stderr, "{text}")?;
    Err(Failure::Silent(BAD_ARGS))
}

/// Reports a failure as `Error:  text`.
pub(super) fn report<T>(io: &mut Io, code: u8, text: &str) -> Result<T, Failure> {
    io.stdout.flush()?;
    writeln!(io.stderr, "Error:  {text}")?;
    Err(Failure::Silent(code))
}

/// Reports a failed request. If all endpoints failed, also lists each one's error.
pub(super) fn request_failed<T>(io: &mut Io, code: u8, why: &Error) -> Result<T, Failure> {
    io.stdout.flush()?;
    writeln!(io.stderr, "Error:  {why}")?;
    if let Error::Cluster(errors) = why {
        for (at, error) in errors.iter().enumerate() {
            writeln!(io.stderr, "error #{at}: {error}")?;
        }
        writeln!(io.stderr)?;
    }
    Err(Failure::Silent(code))
}

/// Reports invalid arguments as `Error:  text`.
pub(super) fn arguments(io: &mut Io, text: &str) -> Done {
    report(io, BAD_ARGS, text)
}

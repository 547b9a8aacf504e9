//! Entry point of `pintle hollow-nodes`: parses the flags and runs the simulated nodes.

use std::ffi::OsString;
use std::process::ExitCode;

use clap::Parser as _;
use reconcile::process;

use crate::flags::Flags;
use crate::fleet;

/// Runs the command; the first argument is the name of the program.
#[must_use]
pub fn run(arguments: Vec<OsString>) -> ExitCode {
    let flags = match Flags::try_parse_from(arguments) {
        Ok(flags) => flags,
        Err(error) => {
            let is_help = !error.use_stderr();
            // A failure to print cannot be reported anywhere.
            let _ = error.print();
            return ExitCode::from(u8::from(!is_help));
        }
    };
    process::log(flags.v.max(1));
    // Each node has a connection.
    osutil::open_files::raise_limit();
    process::run(|stop| async move {
        stop.run_until_cancelled(fleet::run(flags))
            .await
            .unwrap_or(Ok(()))
    })
}

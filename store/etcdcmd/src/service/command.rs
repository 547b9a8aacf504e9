//! The command line of `etcd service`.

use std::io::{self, Write as _};
use std::process::ExitCode;

use clap::Parser;

use crate::service::install::{install, uninstall};

/// Install or remove the systemd service that runs a member
#[derive(Parser)]
#[command(bin_name = "etcd service")]
enum Command {
    /// Install the service, start it, and enable it at boot; run it again to change the flags or the binary
    Install {
        /// Enable the service without starting or restarting it; must precede the member's flags
        #[arg(long)]
        no_start: bool,
        /// The member's flags, as `etcd --help` lists them; without any, the installed ones are kept
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        flags: Vec<String>,
    },
    /// Stop the service, and remove it; the member's data and settings are kept
    Uninstall,
}

/// Runs the command; the first argument is `service`.
pub fn run(arguments: &[String]) -> ExitCode {
    let outcome = match Command::parse_from(arguments) {
        Command::Install { no_start, flags } => install(&flags, !no_start, &[]),
        Command::Uninstall => uninstall(),
    };
    // If a stream is closed, the exit code still tells the outcome.
    match outcome {
        Ok(report) => {
            let _ = write!(io::stdout(), "{report}");
            ExitCode::SUCCESS
        }
        Err(error) => {
            let _ = writeln!(io::stderr(), "etcd service: {error}");
            ExitCode::FAILURE
        }
    }
}

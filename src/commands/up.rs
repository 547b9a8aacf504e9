//! `pintle up`: runs a complete single-node Kubernetes cluster in one process, with a generated PKI.

use std::process::ExitCode;

use crate::running::up_flags::UpFlags;

/// Runs until SIGTERM or SIGINT.
pub(crate) fn run(flags: &UpFlags) -> ExitCode {
    match flags.start() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            telemetry::log::fatal("pintle up", telemetry::text::escaped(&format!("{error:#}")));
            ExitCode::FAILURE
        }
    }
}

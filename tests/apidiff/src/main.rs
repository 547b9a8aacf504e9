//! The `apidiff` command.

use std::process::ExitCode;

use clap::Parser;
use tokio::signal::unix::{SignalKind, signal};

#[tokio::main(flavor = "current_thread")]
async fn main() -> anyhow::Result<ExitCode> {
    let options = apidiff::Options::parse();
    let mut terminate = signal(SignalKind::terminate())?;
    // Dropping the comparison kills the servers.
    let same = tokio::select! {
        same = apidiff::compare_live(&options) => same?,
        _ = terminate.recv() => false,
        _ = tokio::signal::ctrl_c() => false,
    };
    Ok(ExitCode::from(u8::from(!same)))
}

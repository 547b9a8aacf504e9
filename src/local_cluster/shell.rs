//! `pintle cluster shell`.

use std::ffi::OsString;
use std::os::unix::process::ExitStatusExt as _;
use std::process::ExitCode;

use anyhow::Context;
use tokio::process::Command;
use tokio::signal::unix::{SignalKind, signal};

use super::mounts::{CONFIG, DATA_DIR};
use super::state::{Name, StateDir};
use super::{init, machine};
use crate::host::caller::{self, Caller};

#[derive(clap::Args)]
pub(crate) struct Shell {
    /// Name of the cluster
    name: Name,
    /// Name of the node [default: the first running server]
    node: Option<String>,
    /// Command and its arguments [default: $SHELL]
    #[arg(last = true)]
    command: Vec<OsString>,
}

impl Shell {
    /// Returns the command's exit code.
    pub(crate) async fn run(&self, all: &StateDir) -> anyhow::Result<ExitCode> {
        let cluster = all.read(&self.name)?;
        let node = cluster.node_or_first(self.node.as_deref())?;
        let shell = caller::variable("SHELL").unwrap_or_else(|| "/bin/sh".into());
        let (program, arguments) = self.command.split_first().unwrap_or((&shell, &[]));
        let mut command = Command::new(program);
        command.args(arguments).env("PATH", path());
        // The node has other PIDs.
        command.env_remove(caller::PROCESS_VARIABLE);
        command.env("PINTLE_CONFIG", CONFIG);
        match node.is_server {
            true => command.env("KUBECONFIG", format!("{DATA_DIR}/admin.kubeconfig")),
            false => command.env_remove("KUBECONFIG"),
        };
        // The terminal sends these to the command too, which decides whether to exit.
        let _ignored = (
            signal(SignalKind::interrupt())?,
            signal(SignalKind::quit())?,
        );
        let mut terminate = signal(SignalKind::terminate())?;
        let directory = std::env::current_dir().unwrap_or_default();
        let mut child =
            machine::enter(&machine::running(&cluster, node)?, &mut command, &directory)
                .with_context(|| format!("failed to run {} on {}", program.display(), node.name))?;
        let status = loop {
            tokio::select! {
                status = child.wait() => break status?,
                _ = terminate.recv() => {
                    let pid = child.id().and_then(|it| rustix::process::Pid::from_raw(it.try_into().ok()?));
                    // It may have exited since.
                    let _ = pid.map(|it| rustix::process::kill_process(it, rustix::process::Signal::TERM));
                }
            }
        };
        let code = status.code().or(status.signal().map(|it| 128 + it));
        Ok(code
            .and_then(|it| u8::try_from(it).ok())
            .map_or(ExitCode::FAILURE, ExitCode::from))
    }
}

/// The node's `PATH`, then the caller's, where kubectl may be.
fn path() -> OsString {
    let mut path = OsString::from(init::path());
    if let Some(own) = Caller::get().and_then(|caller| caller.variable("PATH")) {
        path.push(":");
        path.push(own);
    }
    path
}

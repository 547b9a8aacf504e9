//! `pintle rootless COMMAND`: runs a command as the root of a user namespace, so that an ordinary user can have a node.
//!
//! ```text
//! pintle rootless up ── process 1 ── pintle up ── shims ── pods      namespaces of every kind but time
//!        └── slirp4netns                                             the host's network
//! ```
//! A user has one such node. While it runs, other commands enter its namespaces; otherwise they get new ones.

mod ids;
mod mounts;
mod namespaces;
mod network;

use std::ffi::OsString;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, bail, ensure};

use crate::host::container::{self, init};
use crate::state::data_dir::lock::Lock;
use network::Forward;

/// Below the home directory; it holds the lock of the user's node.
const STATE_DIR: &str = ".local/state/pintle/rootless";
const LIMITS: &str = "Running without root. Pods stop with this process, and their CPU and memory limits are not enforced.
Other machines cannot join, and the host reaches only the API server and the ports given to --publish.
Run other commands as `pintle rootless COMMAND`.";

/// The arguments of `pintle rootless`.
#[derive(clap::Args)]
pub(crate) struct Rootless {
    /// With `up`: forward a TCP port of 127.0.0.1 to the node, such as 8080:80 for Ingress or 30080 for a node port;
    /// can be repeated
    #[arg(short, long, value_name = "[HOST_PORT:]PORT")]
    publish: Vec<Forward>,
    /// The command with its flags, such as `up`, `image import app.tar` or `down --purge`
    #[arg(required = true, trailing_var_arg = true)]
    pub(crate) command: Vec<OsString>,
}

/// What the command needs of the namespaces.
#[derive(Clone, Copy)]
pub(crate) enum Purpose {
    /// It starts the node, whose API server has this port.
    Up { api_port: u16 },
    /// It needs other machines to reach this one, or the host's root.
    Unsupported,
    /// It works on the node or its data directory.
    Other,
}

impl Rootless {
    /// `pintle rootless` with this command, and no flags of its own.
    pub(crate) fn of(command: Vec<OsString>) -> Self {
        let publish = Vec::new();
        Self { publish, command }
    }

    /// Runs the command and returns its exit code. The process must have one thread.
    pub(crate) fn run(&self, purpose: Purpose) -> anyhow::Result<ExitCode> {
        ensure!(
            !rustix::process::geteuid().is_root(),
            "this is for users other than root: leave out `rootless`"
        );
        let state = state_dir()?;
        let mut command = init::pintle(self.command.iter().cloned());
        command.env(container::ROOTLESS, "1");
        match (purpose, Lock::holder(&state)) {
            (Purpose::Unsupported, _) => {
                bail!(
                    "this command requires root: a rootless cluster is one node, started by `pintle rootless up`"
                )
            }
            (Purpose::Other, _) if !self.publish.is_empty() => {
                bail!("--publish applies only to `pintle rootless up`")
            }
            (Purpose::Other, Some(node)) => namespaces::enter(node, command),
            (Purpose::Other, None) => namespaces::create(&ids::Maps::find()?, &[], command),
            (Purpose::Up { .. }, Some(node)) => bail!(
                "this user's rootless node is already running (process {node}): stop it with `pintle rootless down`"
            ),
            (Purpose::Up { api_port }, None) => {
                let maps = ids::Maps::find()?;
                let forwards = network::forwards(api_port, &self.publish)?;
                std::fs::create_dir_all(&state)
                    .with_context(|| format!("failed to create {}", state.display()))?;
                let _lock = Lock::take(&state)?;
                // A failed write to stderr cannot be reported anywhere.
                let _ = writeln!(std::io::stderr(), "{LIMITS}\n");
                namespaces::create(&maps, &forwards, command)
            }
        }
    }
}

fn state_dir() -> anyhow::Result<PathBuf> {
    let home = std::env::var_os("HOME").filter(|home| !home.is_empty());
    let home = home.context("HOME is not set: set it to a directory of this user")?;
    Ok(Path::new(&home).join(STATE_DIR))
}

//! `pintle doctor`: checks whether this machine can run Pintle and reaches the cluster's other machines, and says what
//! to do if not. It changes nothing, apart from the test pod of `--pod`.

mod echo;
mod paths;
mod peer;
mod pod;
mod pod_path;
mod ports;
mod route;

use std::io::Write;

use anyhow::ensure;

use crate::host::table::{self, Format};
use crate::running::preflight::{Check, Status, Subject, host, network};
use crate::running::up_flags::UpFlags;
use crate::state::data_dir::lifecycle::{Lifecycle, State};
use crate::state::data_dir::lock::Lock;

/// The flags of `up` that the checks depend on. The others are accepted too, so that a command line can be reused.
const SHOWN: &str = "data-dir api-port store-port peer-port bind-address no-node service-cidr cluster-cidr \
    node-cidr-mask-size node-ip container-runtime-endpoint no-firewall-rules node-name output pod ip-family wireguard \
    wireguard-port";

/// The flags of `pintle doctor`.
#[derive(clap::Args)]
pub(crate) struct Doctor {
    /// Output format
    #[arg(short, long, value_enum, default_value_t)]
    output: Format,
    /// Also prove that a pod runs, resolves a name and reaches the API server; needs a running server, and no registry
    #[arg(long)]
    pod: bool,
    #[command(flatten)]
    up: UpFlags,
}

impl Doctor {
    /// Prints all checks, and fails if one does.
    pub(crate) fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let lifecycle = Lifecycle::read(&self.up.data_dir);
        let state = lifecycle.as_ref().map(Lifecycle::state);
        let subject = Subject {
            up: &self.up,
            is_server: !matches!(state, Ok(State::Node | State::JoiningNode)),
            process: Lock::holder(&self.up.data_dir),
            is_starting: false,
        };
        let mut checks = subject.checks();
        if subject.has_node() && rustix::process::geteuid().is_root() {
            checks.extend(host::modules(&subject));
            checks.extend(network::firewall(&subject));
        }
        if let Err(error) = self.up.check_flags() {
            checks.push(Check::failure("flags", format!("{error:#}")));
        }
        if let Err(error) = lifecycle.and_then(|it| it.check_intact()) {
            checks.push(Check::failure("state", format!("{error:#}")));
        }
        if subject.process.is_some() {
            checks.extend(paths::checks(&subject));
        }
        if self.pod {
            checks.extend(pod::checks(&self.up.data_dir));
        }
        let count = |status| checks.iter().filter(|it| it.status == status).count();
        let failures = count(Status::Failure);
        match self.output {
            Format::Json => {
                let report = serde_json::json!({"ok": failures == 0, "checks": checks});
                table::write_json(out, &report)?;
            }
            Format::Table => {
                let rows = checks.iter().map(Check::row);
                table::write(out, ["CHECK", "STATUS", "MESSAGE"], rows)?;
            }
        }
        ensure!(
            failures == 0,
            "{failures} of {} checks failed",
            checks.len()
        );
        Ok(())
    }
}

/// Hides the flags of `up` that no check depends on from the help of `doctor`.
pub(crate) fn hide_unused_flags(command: clap::Command) -> clap::Command {
    command.mut_args(|arg| {
        let is_shown = SHOWN
            .split_whitespace()
            .any(|name| arg.get_long() == Some(name));
        arg.hide(!is_shown)
    })
}

//! `pintle doctor`: checks whether this machine can run Pintle, and says what to do if not. It changes nothing,
//! apart from the test pod of `--pod`.
//!
//! `pintle up` and `pintle join` run the same checks first, except those whose subject the start itself repairs: kernel
//! modules and firewalls. They stop only on a failure that would stop them anyway.

mod host;
mod network;
mod pod;
mod ports;

use std::io::Write;

use anyhow::{bail, ensure};
use serde::Serialize;

use crate::data_dir::lifecycle::{Lifecycle, State};
use crate::data_dir::lock::Lock;
use crate::table::{self, Format};
use crate::up::Up;
use crate::up::container_runtime::ContainerRuntime;

/// The flags of `up` that the checks depend on. The others are accepted too, so that a command line can be reused.
const SHOWN: &str = "data-dir api-port store-port peer-port bind-address no-node service-cidr cluster-cidr \
    node-cidr-mask-size node-ip container-runtime-endpoint no-firewall-rules node-name output pod";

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
    up: Up,
}

/// The result of one check.
#[derive(Debug, Serialize)]
struct Check {
    name: &'static str,
    status: Status,
    /// What was found and, unless all is well, what to do.
    message: String,
    /// Whether a start cannot succeed.
    #[serde(skip)]
    is_fatal: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Status {
    Ok,
    Warning,
    Failure,
}

/// What is checked.
struct Subject<'a> {
    up: &'a Up,
    /// Whether it runs a store and an API server.
    is_server: bool,
    /// The process that runs on the data directory.
    process: Option<u32>,
    /// Whether a start follows.
    is_starting: bool,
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

/// Checks the host before a start. Fails on the first finding that prevents it, and logs the others.
pub(crate) fn preflight(up: &Up, is_server: bool) -> anyhow::Result<()> {
    let subject = Subject {
        up,
        is_server,
        process: Lock::holder(&up.data_dir),
        is_starting: true,
    };
    let checks = subject.checks();
    if let Some(fatal) = checks.iter().find(|check| check.is_fatal) {
        bail!("{}", fatal.message);
    }
    log(&checks);
    Ok(())
}

/// Logs the clashes of the CIDRs that a node has just learned.
pub(crate) fn warn_of_clashes(up: &Up) {
    let subject = Subject {
        up,
        is_server: false,
        process: None,
        is_starting: true,
    };
    log(&network::cidrs(&subject));
}

fn log(checks: &[Check]) {
    for check in checks.iter().filter(|check| check.status != Status::Ok) {
        tracing::warn!("{}", check.message);
    }
}

impl Subject<'_> {
    fn has_node(&self) -> bool {
        // The flags of a running process are not known here.
        let runs_without =
            self.process.is_some() && matches!(ContainerRuntime::find(&self.up.data_dir), Ok(None));
        !self.up.server.no_node && !runs_without
    }

    /// The checks that take no more than a few system calls each.
    fn checks(&self) -> Vec<Check> {
        let mut checks = Vec::new();
        if self.has_node() {
            checks.extend([
                host::privileges(),
                host::cgroups(),
                network::owner(self),
                network::name(self),
                network::address(self),
            ]);
            checks.extend(network::api_for_pods(self));
        }
        // A second Pintle's ports and routes are no further findings.
        if !self.is_starting || !checks.iter().any(|check| check.is_fatal) {
            checks.extend(ports::check(self));
            checks.extend(network::cidrs(self));
        }
        checks.extend([host::disk(self), host::clock(self)]);
        checks
    }
}

impl Check {
    fn ok(name: &'static str, message: impl Into<String>) -> Self {
        Self {
            name,
            status: Status::Ok,
            message: message.into(),
            is_fatal: false,
        }
    }

    fn warning(name: &'static str, message: impl Into<String>) -> Self {
        let status = Status::Warning;
        Self {
            status,
            ..Self::ok(name, message)
        }
    }

    /// Pintle starts, but does not work properly.
    fn failure(name: &'static str, message: impl Into<String>) -> Self {
        let status = Status::Failure;
        Self {
            status,
            ..Self::ok(name, message)
        }
    }

    /// Pintle does not start.
    fn fatal(name: &'static str, message: impl Into<String>) -> Self {
        let is_fatal = true;
        Self {
            is_fatal,
            ..Self::failure(name, message)
        }
    }

    fn row(&self) -> [String; 3] {
        let status = match self.status {
            Status::Ok => "ok",
            Status::Warning => "warning",
            Status::Failure => "FAILURE",
        };
        [self.name, status, &self.message].map(str::to_owned)
    }
}

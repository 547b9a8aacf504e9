//! The checks of the host that `pintle doctor` prints.
//!
//! `pintle up` and `pintle join` run the same checks first, except those whose subject the start itself repairs: kernel
//! modules and firewalls. They stop only on a failure that would stop them anyway.

mod boot;
pub(crate) mod host;
pub(crate) mod network;
mod ports;
mod selinux;
mod xfs;

use anyhow::bail;
use serde::Serialize;

use crate::running::local_node::container_runtime::ContainerRuntime;
use crate::running::up_flags::UpFlags;
use crate::state::data_dir::lock::Lock;

/// The result of one check.
#[derive(Debug, Serialize)]
pub(crate) struct Check {
    pub(crate) name: &'static str,
    pub(crate) status: Status,
    /// What was found and, unless all is well, what to do.
    message: String,
    /// Whether a start cannot succeed.
    #[serde(skip)]
    is_fatal: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Status {
    Ok,
    Warning,
    Failure,
}

/// What is checked.
pub(crate) struct Subject<'a> {
    pub(crate) up: &'a UpFlags,
    /// Whether it runs a store and an API server.
    pub(crate) is_server: bool,
    /// The process that runs on the data directory.
    pub(crate) process: Option<u32>,
    /// Whether a start follows.
    pub(crate) is_starting: bool,
}

/// Waits for what a machine may lack just after its boot, and then [checks](check) the host.
pub(crate) fn run(up: &UpFlags, is_server: bool) -> anyhow::Result<()> {
    boot::wait(up, is_server)?;
    check(up, is_server)
}

/// Checks the host before a start. Fails on the first finding that prevents it, and logs the others.
pub(crate) fn check(up: &UpFlags, is_server: bool) -> anyhow::Result<()> {
    let subject = Subject {
        up,
        is_server,
        process: Lock::holder(&up.data_dir),
        is_starting: true,
    };
    let checks = subject.checks();
    if let Some(fatal) = checks.iter().find(|check| check.is_fatal) {
        // A denial looks like any other failure.
        if let Some(selinux) = checks.iter().find(|check| check.name == selinux::NAME) {
            tracing::warn!("{}", selinux.message);
        }
        bail!("{}", fatal.message);
    }
    log(&checks);
    Ok(())
}

/// Logs the clashes of the CIDRs that a node has just learned.
pub(crate) fn warn_of_clashes(up: &UpFlags) {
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
    pub(crate) fn has_node(&self) -> bool {
        // The flags of a running process are not known here.
        let runs_without =
            self.process.is_some() && matches!(ContainerRuntime::find(&self.up.data_dir), Ok(None));
        !self.up.server.no_node && !runs_without
    }

    /// The checks that take no more than a few system calls each.
    pub(crate) fn checks(&self) -> Vec<Check> {
        let mut checks = Vec::new();
        if self.has_node() {
            checks.extend([
                host::privileges(self),
                host::cgroups(),
                network::owner(self),
                network::name(self),
                network::address(self),
            ]);
            checks.extend(network::api_for_pods(self));
            checks.extend(network::wireguard(self));
            checks.extend(selinux::check());
            checks.extend(xfs::check(self));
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
    pub(crate) fn ok(name: &'static str, message: impl Into<String>) -> Self {
        Self {
            name,
            status: Status::Ok,
            message: message.into(),
            is_fatal: false,
        }
    }

    pub(crate) fn warning(name: &'static str, message: impl Into<String>) -> Self {
        let status = Status::Warning;
        Self {
            status,
            ..Self::ok(name, message)
        }
    }

    /// Pintle starts, but does not work properly.
    pub(crate) fn failure(name: &'static str, message: impl Into<String>) -> Self {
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

    pub(crate) fn row(&self) -> [String; 3] {
        let status = match self.status {
            Status::Ok => "ok",
            Status::Warning => "warning",
            Status::Failure => "FAILURE",
        };
        [self.name, status, &self.message].map(str::to_owned)
    }
}

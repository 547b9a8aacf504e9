//! `pintle upgrade`: [replaces the binary](crate::operations::upgrade) of this machine's server or node.

use std::io::Write;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::ensure;
use kube::Client;

use crate::operations::admin::{self, Admin};
use crate::operations::upgrade::{self, Machine};
use crate::running::local_node::identity::NodeId;
use crate::running::local_node::{claim, node_name};
use crate::running::node_bootstrap::csr::Kind;
use crate::running::node_bootstrap::own_node;
use crate::running::report::Report;
use crate::state::data_dir;
use crate::state::release::Release;

/// The flags of `pintle upgrade`.
#[derive(clap::Args)]
#[command(group = clap::ArgGroup::new("action").required(true))]
pub(crate) struct Upgrade {
    /// The new pintle binary; it is copied over the one that runs
    #[arg(group = "action")]
    binary: Option<PathBuf>,
    /// Change nothing, but list what the new defaults of this binary would affect, and exit with 1 if there is any
    #[arg(long, group = "action")]
    check: bool,
    /// Go back to the binary that the last upgrade has replaced
    #[arg(long, group = "action")]
    rollback: bool,
    /// Delete the replaced binary; on a server, also rule out earlier releases for all servers
    #[arg(long, group = "action")]
    finalize: bool,
    /// Go on although the cluster has problems, another machine should go first, or the binary is older
    #[arg(long)]
    force: bool,
    /// Go on although new defaults affect objects or settings, which are listed
    #[arg(long, conflicts_with_all = ["check", "rollback", "finalize"])]
    accept_new_defaults: bool,
    /// Time for the machine to become ready
    #[arg(long, default_value = "5m", value_parser = gocompat::duration::parse_non_negative)]
    timeout: Duration,
    /// Shell command that restarts pintle, for a supervisor other than systemd
    #[arg(long, value_name = "COMMAND")]
    restart_command: Option<String>,
    #[command(flatten)]
    admin: Admin,
}

/// The server or node of a data directory.
struct ThisMachine<'a>(&'a Admin);

impl Upgrade {
    /// Runs the command and reports on `out`.
    pub(crate) fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let data_dir = &self.admin.data_dir;
        data_dir::check_found(data_dir)?;
        ensure!(
            data_dir::exists(data_dir),
            "{} is not the data directory of a server or node",
            data_dir.display()
        );
        if self.check {
            return admin::block_on(self.only_check(out));
        }
        let upgrade = self.operation();
        let _lock = upgrade.lock()?;
        // The restarted process outlives this command, and must not hold its caller's pipes and locks.
        sys::process::close_descriptors_on_exec()?;
        admin::block_on(async {
            match &self.binary {
                Some(binary) => match upgrade.install(binary, out).await? {
                    true => self.say_what_is_next(out).await,
                    false => Ok(writeln!(out, "This machine runs that binary already.")?),
                },
                None if self.rollback => upgrade.roll_back(out).await,
                None => upgrade.finalize(out).await,
            }
        })
    }

    fn operation(&self) -> upgrade::Upgrade<'_, ThisMachine<'_>> {
        upgrade::Upgrade {
            admin: &self.admin,
            machine: ThisMachine(&self.admin),
            force: self.force,
            accept_new_defaults: self.accept_new_defaults,
            timeout: self.timeout,
            restart_command: self.restart_command.clone(),
        }
    }

    async fn only_check(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let to = Release::own();
        let count = self.operation().list_affected(to, out).await?;
        Report::collect(&self.admin).await?.check_releases()?;
        ensure!(count == 0, "the new defaults of {to} affect the above");
        Ok(writeln!(
            out,
            "The new defaults of {to} affect no object or flag that this server or node can see."
        )?)
    }

    async fn say_what_is_next(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let data_dir = &self.admin.data_dir;
        if let Some(next) = Report::collect(&self.admin)
            .await
            .ok()
            .and_then(|it| it.next_upgrade)
        {
            writeln!(out, "Upgrade {next} next.")?;
        }
        let [rollback, finalize] =
            ["upgrade --rollback", "upgrade --finalize"].map(|it| data_dir::command(it, data_dir));
        Ok(writeln!(
            out,
            "{rollback} undoes this, until you run {finalize}."
        )?)
    }
}

impl Machine for ThisMachine<'_> {
    async fn check_health(&self) -> anyhow::Result<()> {
        let mut report = Report::collect(self.0).await?;
        report.check_releases()?;
        // An upgrade touches no volume.
        report
            .problems
            .retain(|it| !report.backup_problems.contains(it));
        ensure!(
            report.problems.is_empty(),
            "the cluster is not healthy: {}",
            report.problems.join("; ")
        );
        Ok(())
    }

    async fn kubelet_client(&self) -> anyhow::Result<Client> {
        own_node::client(&self.0.data_dir, Kind::Kubelet).await
    }

    async fn proxy_client(&self) -> anyhow::Result<Client> {
        own_node::client(&self.0.data_dir, Kind::Proxy).await
    }

    fn runs_node(&self) -> anyhow::Result<bool> {
        let data_dir = self.0.data_dir.canonicalize()?;
        Ok(claim::running_node().is_some()
            && claim::holders().iter().any(|it| it.1.is_of(&data_dir)))
    }

    fn node_name(&self) -> Option<String> {
        node_name::recorded(&self.0.data_dir)
    }

    fn plugin_network(&self) -> anyhow::Result<Option<String>> {
        let Some(id) = NodeId::recorded(&self.0.data_dir)? else {
            return Ok(None);
        };
        let settings = id.runtime(&self.0.data_dir.canonicalize()?);
        let pods = settings.network.plugin_pods();
        Ok(pods.into_iter().next().map(|pod| pod.network))
    }
}

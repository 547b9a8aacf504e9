//! `pintle status`: the state of a cluster as one of its machines sees it. It shows what it can when parts are down.

mod nodes;
mod servers;

use std::io::{self, Write};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{bail, ensure};
use jiff::Timestamp;
use kube::Client;
use reconcile::call::{self, text};
use serde::Serialize;

use crate::host::table::{self, Format};
use crate::operations::admin::{self, Admin};
use crate::operations::backup;
use crate::operations::health::disk;
use crate::operations::members::{self, ServerState};
use crate::running::control_plane::{CONTROLLER_MANAGER, SCHEDULER};
use crate::running::node_bootstrap::own_node::{self, OwnNode};
use crate::state::certificates::{self, Expiry};
use crate::state::data_dir;
use crate::state::data_dir::lifecycle::{Lifecycle, State};
use crate::state::data_dir::lock::Lock;
use crate::state::data_dir::rotation::Rotation;
use nodes::NodeState;
use servers::Findings;

const API_TIMEOUT: Duration = Duration::from_secs(10);
const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases";

/// The flags of `pintle status`.
#[derive(clap::Args)]
pub(crate) struct Status {
    #[command(flatten)]
    admin: Admin,
    /// Output format
    #[arg(short, long, value_enum, default_value_t)]
    output: Format,
}

/// What the command prints. On a worker node only the process, the disks, the certificates and its Node are known.
#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
struct Report {
    is_server: bool,
    pid: Option<u32>,
    servers: Vec<ServerState>,
    /// The holders of the Leases; none with a single server.
    controller_manager: Option<String>,
    scheduler: Option<String>,
    nodes: Vec<NodeState>,
    certificates: Vec<Expiry>,
    last_backup: Option<Backup>,
    problems: Vec<String>,
}

#[derive(Serialize)]
struct Backup {
    time: String,
    path: PathBuf,
}

impl Status {
    /// Prints the report, and fails if it lists a problem.
    pub(crate) fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let data_dir = &self.admin.data_dir;
        crate::state::data_dir::check_found(data_dir)?;
        ensure!(
            data_dir.join("pki/ca.crt").exists(),
            "{} is not the data directory of a server or node: pass --data-dir",
            data_dir.display()
        );
        let report = admin::block_on(self.collect())?;
        match self.output {
            Format::Table => report.write(out)?,
            Format::Json => table::write_json(out, &report)?,
        }
        match report.problems.len() {
            0 => Ok(()),
            1 => bail!("found 1 problem"),
            count => bail!("found {count} problems"),
        }
    }

    async fn collect(&self) -> anyhow::Result<Report> {
        let data_dir = &self.admin.data_dir;
        let mut report = Report {
            is_server: data_dir::is_server(data_dir),
            pid: Lock::holder(data_dir),
            certificates: certificates::list(data_dir)?,
            ..Report::default()
        };
        let clock = crate::host::clock::check().err();
        report.problems.extend(clock.map(|it| it.to_string()));
        let lifecycle = Lifecycle::read(data_dir);
        let state = lifecycle.as_ref().map(Lifecycle::state).ok();
        if report.pid.is_some() && state == Some(State::JoiningServer) {
            // All else would fail, with advice that is meant for an interrupted join.
            let joining =
                "this server is still joining its cluster: its log says what it waits for";
            report.problems.push(joining.to_owned());
            report.problems.extend(disk::problems(data_dir));
            return Ok(report);
        }
        let mut findings = Findings::default();
        if report.is_server {
            let latest = backup::latest(data_dir).unwrap_or_else(|error| {
                report.problems.push(format!("{error:#}"));
                None
            });
            report.last_backup = latest.map(|latest| Backup {
                time: seconds(latest.time),
                path: latest.path,
            });
            let (servers, api, found) = tokio::join!(
                members::list(&self.admin),
                self.read_api(&mut report),
                Findings::read(&self.admin)
            );
            findings = found;
            let errors = [servers.map(|servers| report.servers = servers), api];
            // A stopped server explains both.
            if report.pid.is_some() {
                let errors = errors.into_iter().filter_map(Result::err);
                report
                    .problems
                    .extend(errors.map(|error| format!("{error:#}")));
            }
        } else if report.pid.is_some() {
            match own_node::read(data_dir, API_TIMEOUT).await {
                Ok((_, OwnNode::Registered(node))) => report.nodes.push(NodeState::of(&node)),
                Ok((name, OwnNode::Missing)) => report.problems.push(nodes::unregistered(&name)),
                Ok((name, OwnNode::Rejected)) => report.problems.push(nodes::rejected(&name)),
                Err(error) => report.problems.push(format!("{error:#}")),
            }
        }
        report.find_problems(&findings, disk::problems(data_dir));
        match Rotation::is_unfinished(data_dir) {
            Ok(false) => {}
            Ok(true) => report
                .problems
                .push("the old keys are still trusted: finish `pintle keys rotate`".to_owned()),
            Err(error) => report.problems.push(format!("{error:#}")),
        }
        if let Err(error) = lifecycle.and_then(|it| it.check_intact()) {
            report.problems.push(format!("{error:#}"));
        }
        Ok(report)
    }

    async fn read_api(&self, report: &mut Report) -> anyhow::Result<()> {
        let client = self.admin.api().await?;
        let read = async {
            let volumes = call::list(&client, "/api/v1/persistentvolumes").await?;
            let nodes = call::list(&client, "/api/v1/nodes").await?;
            report.nodes = nodes.iter().map(NodeState::of).collect();
            let missing = nodes::missing(&report.nodes, volumes);
            report.problems.extend(missing);
            let too_old = crate::running::rbac::old_nodes::problems(&client, &nodes).await?;
            report.problems.extend(too_old);
            report.controller_manager = holder(&client, CONTROLLER_MANAGER).await?;
            report.scheduler = holder(&client, SCHEDULER).await?;
            Ok::<(), reconcile::Error>(())
        };
        let read = call::within(API_TIMEOUT, read).await;
        read.map_err(|error| {
            anyhow::anyhow!("failed to read from this server's API server: {error}")
        })
    }
}

impl Report {
    fn find_problems(&mut self, findings: &Findings, disks: Vec<String>) {
        let problems = &mut self.problems;
        if self.pid.is_none() {
            problems.push("pintle is not running on this machine".to_owned());
        }
        problems.extend(findings.problems(&self.servers, !disks.is_empty()));
        problems.extend(disks);
        problems.extend(self.nodes.iter().flat_map(NodeState::problems));
        let expired = self
            .certificates
            .iter()
            .filter(|it| it.expires < Timestamp::now());
        problems.extend(expired.map(|it| format!("certificate {} has expired", it.name)));
    }

    fn write(&self, out: &mut dyn Write) -> io::Result<()> {
        let kind = if self.is_server {
            "server"
        } else {
            "worker node"
        };
        let process = self.pid.map_or_else(
            || "stopped".to_owned(),
            |pid| format!("running (process {pid})"),
        );
        let mut lines = vec![("This machine", format!("{kind}, {process}"))];
        lines.extend(
            self.controller_manager
                .clone()
                .map(|name| ("Controllers on", name)),
        );
        lines.extend(self.scheduler.clone().map(|name| ("Scheduler on", name)));
        if let Some(first) = self.certificates.first() {
            let due = if first.is_due {
                ", due for renewal"
            } else {
                ""
            };
            lines.push((
                "Certificates",
                format!(
                    "valid until {} ({}){due}",
                    seconds(first.expires),
                    first.name
                ),
            ));
        }
        if self.is_server {
            let backup = self.last_backup.as_ref();
            let backup = backup.map(|it| format!("{} ({})", it.time, it.path.display()));
            lines.push(("Last backup", backup.unwrap_or_else(|| "none".to_owned())));
        }
        for (label, value) in lines {
            writeln!(out, "{:16}{value}", format!("{label}:"))?;
        }
        if !self.servers.is_empty() {
            writeln!(out)?;
            members::write_table(out, &self.servers)?;
        }
        if !self.nodes.is_empty() {
            writeln!(out)?;
            let rows = self.nodes.iter().map(|node| {
                let status = if node.is_ready { "Ready" } else { "NotReady" };
                [&node.name, status, &node.address, &node.version].map(str::to_owned)
            });
            table::write(out, ["NODE", "STATUS", "ADDRESS", "VERSION"], rows)?;
        }
        if !self.problems.is_empty() {
            writeln!(out, "\nProblems:\n- {}", self.problems.join("\n- "))?;
        }
        Ok(())
    }
}

async fn holder(client: &Client, lease: &str) -> Result<Option<String>, reconcile::Error> {
    let lease = call::find(client, LEASES, lease).await?;
    let holder = lease.map(|lease| text(&lease, "/spec/holderIdentity").to_owned());
    Ok(holder.filter(|holder| !holder.is_empty()))
}

fn seconds(time: Timestamp) -> String {
    format!("{time:.0}")
}

//! The state of a cluster as one of its machines sees it, with its problems. It has what it can get when parts are down.

mod addresses;
pub(crate) mod nodes;
mod pod_addresses;
mod releases;
mod servers;
mod volumes;

use std::path::{Path, PathBuf};
use std::time::Duration;

use jiff::Timestamp;
use kube::Client;
use reconcile::call::{self, text};
use serde::Serialize;

use super::control_plane::{CONTROLLER_MANAGER, SCHEDULER};
use super::node_bootstrap::own_node::{self, OwnNode};
use crate::clients::store::READ_TIMEOUT;
use crate::operations::admin::Admin;
use crate::operations::health::disk;
use crate::operations::members::{self, ServerState};
use crate::operations::volume_backup::{coverage, restore};
use crate::operations::{backup, cluster_record};
use crate::state::certificates::{self, Expiry};
use crate::state::cluster_record::ClusterRecord;
use crate::state::data_dir;
use crate::state::data_dir::HERE;
use crate::state::data_dir::lifecycle::{Lifecycle, State};
use crate::state::data_dir::lock::Lock;
use crate::state::data_dir::rotation::Rotation;
use crate::state::release::TooOld;
use addresses::{AddressState, Addresses};
use nodes::NodeState;
use releases::MachineRelease;
use servers::Findings;
use volumes::VolumeState;

const API_TIMEOUT: Duration = Duration::from_secs(10);
const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases";

/// What `pintle status` prints. On a worker node only the process, the disks, the certificates and its Node are known.
#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Report {
    pub(crate) is_server: bool,
    pub(crate) pid: Option<u32>,
    pub(crate) servers: Vec<ServerState>,
    /// The holders of the Leases; none with a single server.
    pub(crate) controller_manager: Option<String>,
    pub(crate) scheduler: Option<String>,
    pub(crate) nodes: Vec<NodeState>,
    pub(crate) certificates: Vec<Expiry>,
    pub(crate) last_backup: Option<Backup>,
    pub(crate) epoch: Option<u64>,
    pub(crate) releases: Vec<MachineRelease>,
    /// The machine that is to be upgraded next, while their releases differ.
    pub(crate) next_upgrade: Option<String>,
    pub(crate) volumes: Vec<VolumeState>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) floating_addresses: Vec<AddressState>,
    pub(crate) problems: Vec<String>,
    /// Those of `problems` that concern the age and coverage of backups. The cluster works in spite of them.
    #[serde(skip)]
    pub(crate) backup_problems: Vec<String>,
    #[serde(skip)]
    recorded: ClusterRecord,
}

#[derive(Serialize)]
pub(crate) struct Backup {
    pub(crate) time: String,
    pub(crate) path: PathBuf,
}

impl Report {
    pub(crate) async fn collect(admin: &Admin) -> anyhow::Result<Report> {
        let data_dir = &admin.data_dir;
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
        let (mut findings, mut has_api) = (Findings::default(), false);
        if report.is_server {
            let latest = backup::latest(data_dir).unwrap_or_else(|error| {
                report.problems.push(format!("{error:#}"));
                None
            });
            report.last_backup = latest.map(|latest| Backup {
                time: format!("{:.0}", latest.time),
                path: latest.path,
            });
            let (servers, api, found) = tokio::join!(
                members::list(admin),
                Self::read_api(admin, &mut report),
                Findings::read(admin)
            );
            findings = found;
            let errors = [
                servers.map(|servers| report.servers = servers),
                api.map(|addresses| report.floating_addresses = addresses.states(&report.servers)),
            ];
            has_api = errors[1].is_ok();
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
        if report.is_server {
            report.add_record(admin).await;
            report.add_restores(data_dir);
        }
        if has_api && let Err(error) = report.add_volumes(admin).await {
            report
                .problems
                .push(format!("failed to read the volumes: {error:#}"));
        }
        if report
            .pid
            .is_some_and(|pid| data_dir::is_in_safe_mode(data_dir, pid))
        {
            report.problems.push(
                "this server is in safe mode, and runs no controller: start it without --safe-mode"
                    .to_owned(),
            );
        }
        report.releases = releases::of(&report.servers, &report.nodes, &report.recorded);
        report.next_upgrade = releases::next(&report.releases);
        report.find_problems(&findings, disk::problems(data_dir));
        match Rotation::is_unfinished(data_dir) {
            Ok(false) => {}
            Ok(true) => report.problems.push(format!(
                "the old keys are still trusted: finish `pintle keys rotate{HERE}`"
            )),
            Err(error) => report.problems.push(format!("{error:#}")),
        }
        if let Err(error) = lifecycle.and_then(|it| it.check_intact()) {
            report.problems.push(format!("{error:#}"));
        }
        Ok(report)
    }

    /// Fails with the first machine that is too old, which may be a server without a Node that says nothing.
    pub(crate) fn check_releases(&self) -> Result<(), TooOld> {
        let mut machines = self.releases.iter();
        machines.try_for_each(|it| it.release.check_peer(format!("{} {}", it.kind, it.name)))
    }

    async fn read_api(admin: &Admin, report: &mut Report) -> anyhow::Result<Addresses> {
        let client = admin.api().await?;
        let read = async {
            let volumes = call::list(&client, "/api/v1/persistentvolumes").await?;
            let nodes = call::list(&client, "/api/v1/nodes").await?;
            report.nodes = nodes.iter().map(NodeState::of).collect();
            // `add_restores` reports a failure.
            let jobs = restore::pending(&admin.data_dir).unwrap_or_default();
            let restoring = Vec::from_iter(jobs.iter().map(|it| it.label.as_str()));
            let missing = nodes::missing(&report.nodes, volumes, &restoring);
            report.problems.extend(missing);
            report.controller_manager = holder(&client, CONTROLLER_MANAGER).await?;
            report.scheduler = holder(&client, SCHEDULER).await?;
            Addresses::read(&client, &nodes).await
        };
        let mut read = call::within(API_TIMEOUT, read).await;
        if read.is_ok() {
            match pod_addresses::problems(&client, &report.nodes, API_TIMEOUT).await {
                Ok(problems) => report.problems.extend(problems),
                Err(error) => read = Err(error),
            }
        }
        read.map_err(|error| {
            anyhow::anyhow!("failed to read from this server's API server: {error}")
        })
    }

    /// If the store does not respond, the list of servers says so.
    async fn add_record(&mut self, admin: &Admin) {
        let Ok(store) = admin.store() else { return };
        let Ok(Ok(stored)) = tokio::time::timeout(READ_TIMEOUT, cluster_record::read(store)).await
        else {
            return;
        };
        self.recorded = stored.record;
        self.epoch = Some(self.recorded.epoch);
        let is_member = |id: &str| {
            self.servers
                .iter()
                .any(|it| format!("{:0>16}", it.id) == id)
        };
        if self.recorded.wants_volume_backups() {
            self.recorded.volume_backups.get_or_insert_default();
        }
        self.recorded.servers.retain(|id, _| is_member(id));
        let is_rotating = Rotation::is_unfinished(&admin.data_dir).unwrap_or(true);
        self.problems
            .extend(self.recorded.key_problems(is_rotating));
        self.problems.extend(self.recorded.protection_problems());
    }

    /// Needs the record.
    async fn add_volumes(&mut self, admin: &Admin) -> anyhow::Result<()> {
        let volumes = call::within(
            API_TIMEOUT,
            coverage::read(&admin.api().await?, &self.recorded),
        )
        .await?;
        self.backup_problems = volumes::problems(&volumes);
        self.problems.extend_from_slice(&self.backup_problems);
        self.volumes = volumes.into_iter().map(VolumeState::of).collect();
        Ok(())
    }

    fn add_restores(&mut self, data_dir: &Path) {
        let nodes = Vec::from_iter(self.nodes.iter().map(|it| it.name.as_str()));
        match restore::pending(data_dir) {
            Ok(jobs) => {
                let awaited = jobs.iter().filter(|it| it.is_awaited(&nodes));
                self.problems.extend(awaited.map(|it| {
                    format!("the restore of {} is not finished: {}", it.label, it.state)
                }));
            }
            Err(error) => self.problems.push(format!("{error:#}")),
        }
    }

    fn find_problems(&mut self, findings: &Findings, disks: Vec<String>) {
        let problems = &mut self.problems;
        if self.pid.is_none() {
            problems.push("pintle is not running on this machine".to_owned());
        }
        problems.extend(findings.problems(&self.servers, !disks.is_empty()));
        problems.extend(disks);
        problems.extend(self.nodes.iter().flat_map(NodeState::problems));
        problems.extend(
            self.floating_addresses
                .iter()
                .filter_map(|it| it.problem.clone()),
        );
        let expired = self
            .certificates
            .iter()
            .filter(|it| it.expires < Timestamp::now());
        problems.extend(expired.map(|it| format!("certificate {} has expired", it.name)));
    }
}

async fn holder(client: &Client, lease: &str) -> Result<Option<String>, reconcile::Error> {
    let lease = call::find(client, LEASES, lease).await?;
    let holder = lease.map(|lease| text(&lease, "/spec/holderIdentity").to_owned());
    Ok(holder.filter(|holder| !holder.is_empty()))
}

//! What must hold after every step. That printed advice leads back to health is checked by [the repair](super::repair).

use std::path::Path;
use std::process::Command;
use std::time::{Duration, SystemTime};

use harness::{DEADLINE, eventually};
use kube::Client;
use reconcile::call;

use super::app::Response;
use super::cluster::{CONFIG_MAPS, Cluster, SECRET};
use super::disks::Disk;
use super::host::Host;
use super::plan::{NAMES, SERVERS};

const STATUS_INTERVAL: Duration = Duration::from_millis(500);

impl Cluster {
    pub(super) fn check_invariants(&mut self, step: usize) {
        self.check_data();
        self.check_single_cluster();
        self.check_features();
        self.check_status(step);
        self.check_data();
    }

    /// The checks that only read files.
    pub(super) fn check_data(&mut self) {
        for (index, app) in self.apps.iter().enumerate() {
            let (name, lost) = (app.name, self.rows_missing_on_disk(index));
            assert!(lost.is_empty(), "{name} has lost the synced {lost:?}");
            assert!(
                !app.take_empty_start(),
                "{name}-0 has started on an empty volume"
            );
        }
        self.hosts.iter_mut().for_each(check_snapshots);
    }

    /// The synced rows that no volume on the application's machine has.
    pub(super) fn rows_missing_on_disk(&self, index: usize) -> Vec<&String> {
        let volumes = self.hosts[self.apps[index].home].disks.files(Disk::Volumes);
        self.apps[index].missing_from(&rows_below(&volumes))
    }

    /// Every server of a healthy cluster decrypts the Secrets.
    pub(super) fn check_secrets(&self) {
        for (index, name) in NAMES[..SERVERS].iter().enumerate() {
            let read = || {
                self.request(index, async |client: &Client| {
                    call::get(client, SECRET).await
                })
            };
            let secret = harness::wait_for("a response", read, |it| {
                it.as_ref()
                    .err()
                    .is_none_or(|error| error.to_string().contains("corrupt"))
            });
            let secret =
                secret.unwrap_or_else(|error| panic!("{name} cannot read a Secret: {error}"));
            assert_eq!(secret["data"]["key"], "dmFsdWU=");
        }
    }

    /// Reads are linearizable, so a server with the cluster's CA that lacks another's write is in a second cluster.
    fn check_single_cluster(&mut self) {
        let servers = self.running_servers();
        let writer = (servers.len() > 1).then(|| self.writer(None));
        let Some(writer) = writer.flatten() else {
            return;
        };
        let find = async |client: &Client| call::find(client, CONFIG_MAPS, &writer.marker).await;
        for index in servers.into_iter().filter(|index| *index != writer.index) {
            assert!(
                !matches!(self.request(index, find), Ok(None)),
                "{} and {} serve two clusters with the same CA",
                NAMES[writer.index],
                NAMES[index]
            );
        }
    }

    /// Starting a pod and noticing a silent node take time. So eventually either `status` on a machine fails, or the
    /// applications respond at its address. The machines take turns, and the worker's status covers only its own
    /// applications.
    fn check_status(&mut self, step: usize) {
        let mut machines = self.running_servers();
        machines.extend((!self.is_foreign(SERVERS)).then_some(SERVERS));
        let Some(&index) = machines.get(step % machines.len().max(1)) else {
            return;
        };
        let apps = self
            .apps
            .iter_mut()
            .filter(|it| index < SERVERS || it.home == index);
        let (host, mut silent) = (&self.hosts[index], Vec::from_iter(apps));
        let holds = eventually(DEADLINE, || {
            silent.retain_mut(|app| app.append(host.machine.address) == Response::None);
            silent.is_empty() || host.status().is_err() || {
                std::thread::sleep(STATUS_INTERVAL);
                false
            }
        });
        let silent = Vec::from_iter(silent.iter().map(|app| app.name));
        assert!(
            holds,
            "status on {} exits with 0, but the applications on {silent:?} do not respond\n{}",
            NAMES[index],
            self.describe(machines[0])
        );
    }

    /// The cluster as a server sees it, for the message of a failure.
    pub(super) fn describe(&self, server: usize) -> String {
        let get = |what| {
            let arguments = format!("--request-timeout=10s get {what}");
            let done = self.hosts[server].machine.try_kubectl(&arguments);
            done.unwrap_or_else(|error| error)
        };
        let warnings = "events --field-selector=type=Warning --sort-by=.lastTimestamp";
        ["nodes,pods,endpointslices,pv -o wide", warnings]
            .map(get)
            .concat()
    }
}

/// Searches the bytes of a machine's volumes, since an image may not be mounted. The trash does not count.
pub(super) fn rows_below(volumes: &Path) -> String {
    let mut grep = Command::new("grep");
    grep.args(["-rhoazE", "--exclude-dir=.trash", r"row-[a-z0-9]+-[0-9]+\."]);
    grep.env("LC_ALL", "C");
    let found = harness::output(grep.arg(volumes), DEADLINE).unwrap().stdout;
    String::from_utf8_lossy(&found).into_owned()
}

/// A snapshot may go only once the store that took it has taken as many later ones as it retains, whatever its
/// clock has said.
fn check_snapshots(host: &mut Host) {
    let present = host.list_snapshots();
    let is_gone = |it: &(&String, _)| !present.contains_key(it.0);
    for (gone, time) in host.snapshots.iter().filter(is_gone) {
        let owner = gone.split_once("-scheduled-").map(|it| it.1);
        let is_newer = |it: &(&String, &SystemTime)| {
            it.1 > time && owner.is_some_and(|owner| it.0.ends_with(owner))
        };
        let is_expired = present.iter().filter(is_newer).count() >= host.schedule.retention;
        assert!(
            is_expired && !host.orphaned_snapshots.contains_key(gone),
            "{} has deleted {gone}, and has {:?}",
            host.machine.name,
            present.keys()
        );
    }
    // While the store's disk is absent, no store has a claim to them.
    if host.disks.absent() == Some(Disk::Store) {
        let gone = Vec::from_iter(host.snapshots_at_boot.iter().filter(is_gone));
        assert!(
            gone.is_empty(),
            "{} has deleted {gone:?}",
            host.machine.name
        );
    }
    host.snapshots = present;
}

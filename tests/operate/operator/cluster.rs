//! The four machines with their applications, and the operator's access to their API.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use age::secrecy::ExposeSecret as _;
use harness::machines::{Machine, Network};
use harness::{DEADLINE, eventually};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};
use pki::CertificateInfo;
use reconcile::{Error, call};
use serde_json::json;
use sha2::{Digest as _, Sha256};
use tokio::runtime::Runtime;

use super::app::{App, Response};
use super::disks::Disk;
use super::features::Features;
use super::host::{Host, Schedule};
use super::plan::SERVERS;

pub(super) const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";
/// A Secret from before the first backup.
pub(super) const SECRET: &str = "/api/v1/namespaces/default/secrets/first";
/// Files of the operator, on no machine's disk.
pub(super) const PASSWORD: &str = "restic-password";
const IDENTITY: &str = "age-identity";
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
const IMAGE_CLASS: &str = "{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: image},
    provisioner: pintle.io/local, parameters: {type: image}, volumeBindingMode: WaitForFirstConsumer}";

pub(super) struct Cluster {
    pub(super) hosts: Vec<Host>,
    /// For rehearsals of a restore.
    pub(super) spare: Machine,
    /// One for each host, until they move.
    pub(super) apps: Vec<App>,
    /// For the operator's own files.
    pub(super) directory: PathBuf,
    /// The latest manual snapshot, on no machine's disk.
    pub(super) backup: PathBuf,
    /// Release a2a9516 has neither `pintle volume` nor volume types.
    pub(super) has_volume_command: bool,
    pub(super) features: Features,
    /// The digest of the first CA's key, which later CAs have in their names.
    id: String,
    runtime: Runtime,
}

/// A server that has just accepted a write.
pub(super) struct Writer {
    pub(super) index: usize,
    /// The name of the ConfigMap that it has created.
    pub(super) marker: String,
}

impl Cluster {
    /// Returns when each application has synced a row, and there is a backup.
    pub(super) fn start(network: &Network, layouts: &[Vec<Disk>], features: Features) -> Self {
        let machines = features.machines(network).into_iter().zip(layouts);
        let directory = network.directory();
        let schedule = schedule(features, directory);
        let host =
            |(machine, layout): (_, &Vec<Disk>)| Host::new(machine, layout, schedule.clone());
        let mut hosts = Vec::from_iter(machines.map(host));
        let password = directory.join(PASSWORD);
        fs::write(&password, "operator").unwrap();
        if features.backups && hosts[0].offers("up", "--volume-backup-password-file") {
            let flag = format!("--volume-backup-password-file={}", password.display());
            hosts[0].schedule.flags.push(flag);
            hosts.iter_mut().for_each(|it| it.schedule.interval = "2m");
        }
        for index in 0..hosts.len() {
            let service = match index {
                0 => features.up(),
                _ => joining(&hosts[0], role(index)).unwrap(),
            };
            hosts[index].spawn(&service);
            hosts[index].service = service;
            hosts[index].machine.wait_until_ready();
        }
        hosts.iter().for_each(|host| host.machine.import_image());
        let first = &hosts[0];
        let apps = (0..hosts.len()).map(|index| App::new(index, network.directory()));
        let mut cluster = Self {
            apps: apps.collect(),
            spare: features.spare(network),
            backup: network.directory().join("backup.snapshot"),
            has_volume_command: first.machine.try_pintle(&["volume", "--help"]).is_ok(),
            directory: directory.to_owned(),
            id: key_digest(&CertificateInfo::of(&first.ca().unwrap()).unwrap()),
            features,
            runtime: Runtime::new().unwrap(),
            hosts,
        };
        cluster.deploy();
        assert!(cluster.save_backup(0));
        cluster
    }

    fn deploy(&mut self) {
        self.hosts[0].machine.apply(IMAGE_CLASS);
        let secret = json!({"metadata": {"name": "first"}, "stringData": {"key": "value"}});
        let secrets = SECRET.trim_end_matches("/first");
        let create = async |client: &Client| call::create(client, secrets, &secret).await;
        harness::wait_for_ok("the Secret", || self.request(0, create));
        self.features.deploy(&self.hosts[0].machine);
        (0..self.apps.len()).for_each(|index| self.apply_app(index, 0));
        for (app, host) in self.apps.iter_mut().zip(&self.hosts) {
            let has_synced = || app.append(host.machine.address) == Response::Synced;
            assert!(eventually(DEADLINE, has_synced), "{} is silent", app.name);
            assert!(app.take_empty_start());
        }
    }

    /// Creates an application through a server. The second one's volume is an image.
    pub(super) fn apply_app(&mut self, index: usize, server: usize) {
        self.apps[index].is_stopped = false;
        let is_image = index == 1 && self.has_volume_command;
        let manifest = self.apps[index].manifest(if is_image { "image" } else { "local" });
        self.hosts[server].machine.apply(&manifest);
    }

    /// Replaces the backup, if the server can take one of this cluster.
    pub(super) fn save_backup(&self, index: usize) -> bool {
        let new = self.backup.with_file_name("new.snapshot");
        let mut save = format!("snapshot save {}", new.display());
        if self.hosts[index].offers("snapshot save", "--no-volumes") {
            save += " --no-volumes";
        }
        let is_saved = !self.is_foreign(index) && self.hosts[index].run(&save).is_some();
        is_saved && fs::rename(new, &self.backup).is_ok()
    }

    /// The arguments that restore a snapshot.
    pub(super) fn restoring(&self, snapshot: &Path) -> String {
        let identity = self.directory.join(IDENTITY);
        let identity = identity
            .exists()
            .then(|| format!(" --identity={}", identity.display()));
        format!(
            "snapshot restore {}{}",
            snapshot.display(),
            identity.unwrap_or_default()
        )
    }

    /// The further argument that turns off a flag of `snapshot restore`, in a release where that is on by default.
    pub(super) fn giving_up(&self, flag: &str) -> String {
        match self.hosts[0].offers("snapshot restore", &format!("{flag}[=")) {
            true => format!(" {flag}=false"),
            false => String::new(),
        }
    }

    /// The flag that makes a `pintle volume` command the administrator's.
    pub(super) fn as_admin(&self, server: usize) -> String {
        let path = self.hosts[server]
            .machine
            .data_dir()
            .join("admin.kubeconfig");
        format!("--kubeconfig={}", path.display())
    }

    pub(super) fn stop_servers(&mut self) {
        self.hosts[..SERVERS].iter_mut().for_each(Host::stop);
    }

    /// Whether a machine has the CA of another cluster, as after a purge and `pintle up`.
    pub(super) fn is_foreign(&self, index: usize) -> bool {
        let ca = self.hosts[index]
            .ca()
            .and_then(|it| CertificateInfo::of(&it).ok());
        ca.is_some_and(|it| key_digest(&it) != self.id && !it.common_name.contains(&self.id))
    }

    /// The servers that run with this cluster's CA.
    pub(super) fn running_servers(&mut self) -> Vec<usize> {
        let is_running = |it: &usize| self.hosts[*it].is_running() && !self.is_foreign(*it);
        (0..SERVERS).filter(is_running).collect()
    }

    /// The first server that accepts a write, other than `except`.
    pub(super) fn writer(&mut self, except: Option<usize>) -> Option<Writer> {
        let mut servers = self.running_servers();
        servers.retain(|index| Some(*index) != except);
        servers.into_iter().find_map(|index| self.write(index))
    }

    fn write(&self, index: usize) -> Option<Writer> {
        let marker = json!({"metadata": {"generateName": "marker-"}});
        let create = async |client: &Client| call::create(client, CONFIG_MAPS, &marker).await;
        let created = self.request(index, create).ok()?;
        let marker = call::text(&created, "/metadata/name").to_owned();
        Some(Writer { index, marker })
    }

    /// Writes through a server that has a majority, and returns the name of the ConfigMap.
    pub(super) fn mark(&self, index: usize) -> String {
        let write = || self.write(index).map(|it| it.marker);
        harness::wait_for("a write", write, Option::is_some).unwrap()
    }

    /// Whether a server that has a majority has a ConfigMap.
    pub(super) fn has_marker(&self, index: usize, marker: &str) -> bool {
        let find = async |client: &Client| call::find(client, CONFIG_MAPS, marker).await;
        harness::wait_for_ok("a read", || self.request(index, find)).is_some()
    }

    /// The credentials in a server's `admin.kubeconfig`.
    pub(super) fn admin(&self, index: usize) -> Option<Config> {
        let path = self.hosts[index]
            .machine
            .data_dir()
            .join("admin.kubeconfig");
        let options = KubeConfigOptions::default();
        let config = Config::from_custom_kubeconfig(Kubeconfig::read_from(path).ok()?, &options);
        self.runtime.block_on(config).ok()
    }

    /// Sends a request to a server's present address, as its administrator.
    pub(super) fn request<T>(
        &self,
        index: usize,
        request: impl AsyncFn(&Client) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let admin = self.admin(index);
        let admin = admin.ok_or_else(|| Error::Malformed("admin.kubeconfig".to_owned()))?;
        self.request_as(admin, index, request)
    }

    /// As [`Cluster::request`], with other credentials.
    pub(super) fn request_as<T>(
        &self,
        mut config: Config,
        index: usize,
        request: impl AsyncFn(&Client) -> Result<T, Error>,
    ) -> Result<T, Error> {
        config.cluster_url = self.hosts[index].machine.url().parse().unwrap();
        config.proxy_url = None;
        self.runtime.block_on(async {
            let client = Client::try_from(config).unwrap();
            call::within(REQUEST_TIMEOUT, request(&client)).await
        })
    }
}

fn schedule(features: Features, directory: &Path) -> Schedule {
    let mut schedule = Schedule {
        interval: "20s",
        retention: 2,
        flags: Vec::new(),
    };
    if features.encrypted {
        let identity = age::x25519::Identity::generate();
        fs::write(
            directory.join(IDENTITY),
            identity.to_string().expose_secret(),
        )
        .unwrap();
        schedule
            .flags
            .push(format!("--snapshot-recipient={}", identity.to_public()));
        schedule.retention = 7;
    }
    schedule
}

fn key_digest(ca: &CertificateInfo) -> String {
    format!("{:.12x}", Sha256::digest(&ca.public_key))
}

/// The role of a machine's tokens.
pub(super) fn role(index: usize) -> &'static str {
    if index < SERVERS { "server" } else { "node" }
}

/// The arguments of a join with a new token from `server`.
pub(super) fn joining(server: &Host, role: &str) -> Option<Vec<String>> {
    let token = server.run(&format!("token create --role={role}"))?;
    Some(vec!["join".to_owned(), format!("--token={}", token.trim())])
}

//! The four machines with their applications, and the operator's access to their API.

use std::path::PathBuf;
use std::time::Duration;

use harness::machines::Network;
use harness::{DEADLINE, eventually};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};
use reconcile::{Error, call};
use serde_json::json;
use tokio::runtime::Runtime;

use super::app::{App, Response};
use super::disks::Disk;
use super::features::Features;
use super::host::Host;
use super::plan::SERVERS;

pub(super) const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
const IMAGE_CLASS: &str = "{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: image},
    provisioner: pintle.io/local, parameters: {type: image}, volumeBindingMode: WaitForFirstConsumer}";

pub(super) struct Cluster {
    pub(super) hosts: Vec<Host>,
    /// One for each host.
    pub(super) apps: Vec<App>,
    /// The latest manual snapshot, on no machine's disk.
    pub(super) backup: PathBuf,
    /// Release a2a9516 has neither `pintle volume` nor volume types.
    pub(super) has_volume_command: bool,
    pub(super) features: Features,
    ca: String,
    admin: Config,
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
        let mut hosts =
            Vec::from_iter(machines.map(|(machine, layout)| Host::new(machine, layout)));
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
        let (first, runtime) = (&hosts[0], Runtime::new().unwrap());
        let file = Kubeconfig::read_from(first.machine.data_dir().join("admin.kubeconfig"));
        let options = KubeConfigOptions::default();
        let admin = runtime.block_on(Config::from_custom_kubeconfig(file.unwrap(), &options));
        let apps = (0..hosts.len()).map(|index| App::new(index, network.directory()));
        let mut cluster = Self {
            apps: apps.collect(),
            backup: network.directory().join("backup.snapshot"),
            has_volume_command: first.machine.try_pintle(&["volume", "--help"]).is_ok(),
            ca: first.ca().unwrap(),
            admin: admin.unwrap(),
            features,
            runtime,
            hosts,
        };
        cluster.deploy();
        assert!(cluster.save_backup(0));
        cluster
    }

    fn deploy(&mut self) {
        self.hosts[0].machine.apply(IMAGE_CLASS);
        self.features.deploy(&self.hosts[0].machine);
        (0..self.apps.len()).for_each(|index| self.apply_app(index, 0));
        for (app, host) in self.apps.iter_mut().zip(&self.hosts) {
            let has_synced = || app.append(host.machine.address) == Response::Synced;
            assert!(eventually(DEADLINE, has_synced), "{} is silent", app.name);
            assert!(app.take_empty_start());
        }
    }

    /// Creates an application through a server. The second one's volume is an image.
    pub(super) fn apply_app(&self, index: usize, server: usize) {
        let is_image = index == 1 && self.has_volume_command;
        let manifest = self.apps[index].manifest(if is_image { "image" } else { "local" });
        self.hosts[server].machine.apply(&manifest);
    }

    /// Replaces the backup, if the server can take one of this cluster.
    pub(super) fn save_backup(&self, index: usize) -> bool {
        let new = self.backup.with_file_name("new.snapshot");
        let save = format!("snapshot save {}", new.display());
        let is_saved = !self.is_foreign(index) && self.hosts[index].run(&save).is_some();
        is_saved && std::fs::rename(new, &self.backup).is_ok()
    }

    /// Whether a machine has the CA of another cluster, as after a purge and `pintle up`.
    pub(super) fn is_foreign(&self, index: usize) -> bool {
        self.hosts[index].ca().is_some_and(|ca| ca != self.ca)
    }

    /// The servers that run with this cluster's CA.
    pub(super) fn running_servers(&mut self) -> Vec<usize> {
        let is_running = |it: &usize| self.hosts[*it].machine.is_running() && !self.is_foreign(*it);
        (0..SERVERS).filter(is_running).collect()
    }

    /// The first server that accepts a write, other than `except`.
    pub(super) fn writer(&mut self, except: Option<usize>) -> Option<Writer> {
        let mut servers = self.running_servers();
        servers.retain(|index| Some(*index) != except);
        let marker = json!({"metadata": {"generateName": "marker-"}});
        servers.into_iter().find_map(|index| {
            let create = async |client: &Client| call::create(client, CONFIG_MAPS, &marker).await;
            let created = self.request(index, create).ok()?;
            let marker = call::text(&created, "/metadata/name").to_owned();
            Some(Writer { index, marker })
        })
    }

    /// Sends a request to a server's present address, as the administrator of the original cluster.
    pub(super) fn request<T>(
        &self,
        index: usize,
        request: impl AsyncFn(&Client) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let mut config = self.admin.clone();
        config.cluster_url = self.hosts[index].machine.url().parse().unwrap();
        config.proxy_url = None;
        self.runtime.block_on(async {
            let client = Client::try_from(config).unwrap();
            call::within(REQUEST_TIMEOUT, request(&client)).await
        })
    }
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

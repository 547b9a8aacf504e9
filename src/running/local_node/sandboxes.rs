//! Lists the runtime's pod sandboxes over CRI, for the NetworkPolicy enforcer.

use std::collections::{HashMap, HashSet};
use std::net::IpAddr;
use std::time::Duration;

use addons::network_policy::sandboxes::{Runtime, Sandbox};
use async_trait::async_trait;
use kubelet::cri::Cri;
use proto::cri;
use reconcile::FailureLog;
use reconcile::informer::Key;
use tokio::sync::Mutex;
use tonic::{Code, Status};

use super::bridge_ports::{BridgePorts, Port};

/// A runtime that hangs delays each change of a policy by this much.
const TIMEOUT: Duration = Duration::from_secs(5);

pub(super) struct Sandboxes {
    cri: Cri,
    /// By sandbox ID. They take a call for each sandbox, and do not change.
    addresses: Mutex<HashMap<String, Vec<IpAddr>>>,
    /// The bridge ports that have been found, by sandbox ID.
    ports: Mutex<HashMap<String, Port>>,
    failures: FailureLog,
}

#[async_trait]
impl Runtime for Sandboxes {
    async fn sandboxes(&self) -> anyhow::Result<Vec<Sandbox>> {
        Ok(tokio::time::timeout(TIMEOUT, self.list()).await??)
    }
}

impl Sandboxes {
    pub(super) fn new(cri: Cri) -> Self {
        Self {
            cri,
            addresses: Mutex::default(),
            ports: Mutex::default(),
            failures: FailureLog::default(),
        }
    }

    async fn list(&self) -> Result<Vec<Sandbox>, Status> {
        let in_use = self.with_running_containers().await?;
        let request = cri::ListPodSandboxRequest::default();
        let listed = self.cri.runtime().list_pod_sandbox(request).await?;
        let mut live = listed.into_inner().items;
        live.retain(|it| {
            it.state() == cri::PodSandboxState::SandboxReady || in_use.contains(&it.id)
        });
        let mut addresses = self.addresses.lock().await;
        addresses.retain(|id, _| live.iter().any(|it| it.id == *id));
        let mut ports = self.ports.lock().await;
        ports.retain(|id, _| addresses.contains_key(id));
        let mut on_host = None;
        let mut sandboxes = Vec::new();
        for sandbox in live {
            let ips = match addresses.get(&sandbox.id) {
                Some(ips) => ips.clone(),
                None => self.addresses_of(&sandbox.id).await?,
            };
            if ips.is_empty() {
                continue;
            }
            addresses.insert(sandbox.id.clone(), ips.clone());
            let mut port = ports.get(&sandbox.id).cloned();
            if port.is_none() {
                if on_host.is_none() {
                    on_host = Some(self.read_ports().await);
                }
                let built_in = runtime::network::bridge_port(&sandbox.id);
                if let Some(on_host) = &on_host {
                    port = on_host.find(&built_in, ips[0]).await;
                }
                ports.extend(port.clone().map(|it| (sandbox.id.clone(), it)));
            }
            let metadata = sandbox.metadata.unwrap_or_default();
            sandboxes.push(Sandbox {
                pod: Key {
                    namespace: metadata.namespace,
                    name: metadata.name,
                },
                uid: metadata.uid,
                ips,
                mac: port.as_ref().and_then(|it| it.peer_mac),
                port: port.map(|it| it.name),
                has_containers: in_use.contains(&sandbox.id),
            });
        }
        Ok(sandboxes)
    }

    /// After a failure no port is found, and the next list tries again.
    async fn read_ports(&self) -> BridgePorts {
        let read = BridgePorts::read().await;
        self.failures
            .track("list the ports of", "the pod bridge", &read);
        read.unwrap_or_default()
    }

    async fn with_running_containers(&self) -> Result<HashSet<String>, Status> {
        let request = cri::ListContainersRequest::default();
        let listed = self.cri.runtime().list_containers(request).await?;
        let containers = listed.into_inner().containers.into_iter();
        let running = containers.filter(|it| it.state() == cri::ContainerState::ContainerRunning);
        Ok(running.map(|it| it.pod_sandbox_id).collect())
    }

    /// Empty if the sandbox is gone, or on the host's network.
    async fn addresses_of(&self, id: &str) -> Result<Vec<IpAddr>, Status> {
        let request = cri::PodSandboxStatusRequest {
            pod_sandbox_id: id.to_owned(),
            verbose: false,
        };
        let status = match self.cri.runtime().pod_sandbox_status(request).await {
            Err(error) if error.code() == Code::NotFound => return Ok(Vec::new()),
            response => response?.into_inner().status.unwrap_or_default(),
        };
        let namespaces = status.linux.and_then(|it| it.namespaces?.options);
        if namespaces.is_some_and(|it| it.network() == cri::NamespaceMode::Node) {
            return Ok(Vec::new());
        }
        let network = status.network.unwrap_or_default();
        let additional = network.additional_ips.into_iter().map(|it| it.ip);
        let all = std::iter::once(network.ip).chain(additional);
        Ok(all.filter_map(|ip| ip.parse().ok()).collect())
    }
}

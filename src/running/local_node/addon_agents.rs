//! The parts of the add-ons that run on every node.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;

use addons::annotations::NodeAnnotations;
use addons::host_ports::HostPorts;
use addons::load_balancer::PortHolder;
use addons::local_volume::{AgentSettings, Oversized, VolumeAgent};
use addons::network_policy::{self, Enforcer};
use async_trait::async_trait;
use k8s_openapi::api::core::v1::{PersistentVolume, Pod};
use kube::Client;
use kubelet::HookError;
use kubelet::OversizedVolume;
use kubelet::pods::{Pods, VolumeUsage};
use reconcile::{Controller, supervise};
use tokio_util::sync::CancellationToken;

use super::backup;
use super::node_config::NodeConfig;
use super::sandboxes::Sandboxes;
use crate::operations::volume_backup::order;
use crate::running::instance;
use crate::state::release::{self, Release};
use crate::state::settings::service_cidr::ServiceCidr;

/// The client and settings of a node's agents.
pub(crate) struct Context {
    /// Reads the objects that the agents act on.
    pub(crate) client: Client,
    pub(crate) annotations: NodeAnnotations,
    /// If not, the enforcer does not start. If so, it still follows what the leader has published.
    pub(crate) may_enforce_policies: bool,
    /// The ports of Pintle itself.
    pub(crate) reserved_ports: Vec<u16>,
    pub(crate) port_owners: HostPorts,
}

struct Agents {
    client: Client,
    /// The node's own client.
    kubelet: Client,
    enforcer: Option<Arc<Enforcer>>,
    volumes: Arc<VolumeAgent>,
    backups: Arc<backup::Agent>,
    kubelet_root: PathBuf,
}

/// Starts the agents, and returns the kubelet's hooks into them. `kubelet` is the node's own client.
pub(crate) fn start(
    context: Context,
    kubelet: Client,
    node: &NodeConfig,
    services: ServiceCidr,
    stop: &CancellationToken,
) -> Arc<dyn kubelet::Hooks> {
    let Context {
        client,
        annotations,
        may_enforce_policies,
        reserved_ports,
        port_owners,
    } = context;
    let kubelet_root = node.data_dir.join("kubelet");
    let root = kubelet_root.clone();
    let settings = AgentSettings {
        trash_retention: node.trash_retention,
        is_mounted: Arc::new(move |name| kubelet::volume::is_mounted_by_a_pod(&root, name)),
        disk_usage: kubelet::volume::disk_usage,
    };
    let volumes = Arc::new(VolumeAgent::new(
        node.name.clone(),
        node.data_dir.join(crate::state::data_dir::VOLUMES),
        annotations.clone(),
        settings,
    ));
    let ports = PortHolder {
        address: node.address,
        secondary_address: node.secondary_address,
        owners: port_owners,
        reserved_ports,
        annotations: annotations.clone(),
    };
    let mut controllers: Vec<Arc<dyn Controller>> = vec![volumes.clone(), Arc::new(ports)];
    let enforcer = may_enforce_policies.then(|| {
        let enforcer = Enforcer::new(node.name.clone(), services.dns())
            .with_kubelet(kubelet.clone())
            .with_annotations(annotations.clone());
        // The kubelet fails on an invalid endpoint.
        Arc::new(match kubelet::cri::Cri::new(&node.endpoint()) {
            Ok(cri) => enforcer.with_runtime(Sandboxes::new(cri)),
            Err(_) => enforcer,
        })
    });
    match &enforcer {
        Some(enforcer) => controllers.push(enforcer.clone()),
        None => {
            annotations.set(network_policy::PROBLEM_ANNOTATION, None::<&String>);
            tokio::task::spawn_blocking(|| {
                if let Err(error) = network_policy::cleanup() {
                    tracing::warn!(%error, "failed to remove the rules of NetworkPolicies");
                }
            });
        }
    }
    tokio::spawn(supervise(controllers, client.clone(), stop.clone()));
    annotations.set(release::ANNOTATION, Some(&Release::own()));
    let (name, publisher) = (node.name.clone(), kubelet.clone());
    let publishing = async move { annotations.publish(publisher, &name).await };
    tokio::spawn(stop.clone().run_until_cancelled_owned(publishing));
    Arc::new(Agents {
        client,
        kubelet,
        enforcer,
        volumes,
        backups: backup::Agent::start(node),
        kubelet_root,
    })
}

#[async_trait]
impl kubelet::Hooks for Agents {
    async fn prepare_network(&self, pod: &Pod, ips: &[String]) -> Result<(), HookError> {
        match &self.enforcer {
            Some(enforcer) => Ok(enforcer.protect(&self.client, pod, ips).await?),
            None => Ok(()),
        }
    }

    async fn prepare_volume(
        &self,
        _pod: &Pod,
        volume: &PersistentVolume,
    ) -> Result<Option<PathBuf>, HookError> {
        Ok(self.volumes.prepare(volume).await?)
    }

    fn was_paused(&self, uid: &str, since: Instant) -> bool {
        self.backups.was_paused(uid, since)
    }

    async fn check_request(&self, headers: &http::HeaderMap) -> Result<(), HookError> {
        Ok(instance::check(&self.kubelet, headers).await?)
    }

    fn serves(&self, path: &str) -> bool {
        path == order::PATH
    }

    async fn serve(&self, connection: hyper::upgrade::Upgraded, pods: Arc<dyn Pods>) {
        self.backups.serve(connection, pods).await;
    }

    fn volume_usage(&self, volume: &str) -> Option<VolumeUsage> {
        let (used, capacity) = self.volumes.usage(volume)?;
        Some(VolumeUsage { used, capacity })
    }

    async fn oversized_volumes(&self, has_disk_pressure: bool) -> Vec<OversizedVolume> {
        let pressure = has_disk_pressure.then_some(self.kubelet_root.as_path());
        let convert = |volume: Oversized| OversizedVolume {
            name: volume.name,
            usage: VolumeUsage {
                used: volume.used,
                capacity: volume.size,
            },
            is_disk_nearly_full: volume.is_disk_nearly_full,
        };
        let found = self.volumes.oversized(pressure).await;
        found.into_iter().map(convert).collect()
    }

    async fn reclaim_disk(&self) -> bool {
        self.volumes.reclaim(&self.kubelet_root).await
    }
}

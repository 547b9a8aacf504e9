//! State and clients shared by all pod workers.

use std::sync::Arc;

use k8s_openapi::api::certificates::v1::ClusterTrustBundle;
use k8s_openapi::api::core::v1::{ConfigMap, Node, PodStatus, Secret};
use kube::Client;
use reconcile::FailureLog;
use reconcile::informer::Store;
use reconcile::queue::Queue;

use crate::base::cleanups::Cleanups;
use crate::base::config::Config;
use crate::base::hooks::Hooks;
use crate::host::cgroup::{NodeLimits, QosWeights};
use crate::host::cri::Cri;
use crate::host::events::Recorder;
use crate::host::machine::Machine;
use crate::host::objects::{Collection, Objects};
use crate::host::pressure::Pressures;
use crate::rules::env::ServiceAddress;
use crate::state::csi_state::Csi;
use crate::state::devices::DeviceManager;
use crate::state::dra::ClaimManager;
use crate::state::image::Images;
use crate::state::table::Table;

/// The clients, caches and settings shared by all pod workers.
pub(crate) struct Shared {
    /// The kubelet's configuration.
    pub(crate) config: Config,
    /// The API server.
    pub(crate) client: Client,
    /// The container runtime.
    pub(crate) cri: Cri,
    /// The runtime's name, which prefixes container IDs.
    pub(crate) runtime: String,
    /// The node's capacity, addresses and system info.
    pub(crate) machine: Machine,
    /// The node's pressure conditions.
    pub(crate) pressures: Pressures,
    /// CSI drivers and volumes.
    pub(crate) csi: Csi,
    /// The devices of device plugins.
    pub(crate) devices: Arc<DeviceManager>,
    /// DRA drivers and prepared ResourceClaims.
    pub(crate) claims: ClaimManager,
    /// The CPU weights of the QoS cgroups.
    pub(crate) qos: QosWeights,
    /// The limits that protect the node from its pods.
    pub(crate) limits: NodeLimits,
    /// Runs the blocking steps of pod teardown.
    pub(crate) cleanups: Cleanups,
    /// The extensions of an embedding program.
    pub(crate) hooks: Arc<dyn Hooks>,
    /// The event recorder.
    pub(crate) events: Recorder,
    /// Finds and pulls images.
    pub(crate) images: Images,
    /// The ConfigMaps that pods reference.
    pub(crate) config_maps: Objects<ConfigMap>,
    /// The Secrets that pods reference.
    pub(crate) secrets: Objects<Secret>,
    /// ClusterTrustBundles, while a pod projects any.
    pub(crate) trust_bundles: Collection<ClusterTrustBundle>,
    /// The informer cache of this Node.
    pub(crate) nodes: Store<Node>,
    /// The informer cache of all Services.
    pub(crate) services: Store<ServiceAddress>,
    /// The pods of this node.
    pub(crate) table: Arc<Table>,
    /// The UIDs of the pods whose status must be written.
    pub(crate) reports: Queue<String>,
    /// Rate-limits the warnings of loops that retry.
    pub(crate) failures: FailureLog,
}

impl Shared {
    /// This Node, once it is registered.
    pub(crate) fn node(&self) -> Option<Arc<Node>> {
        self.nodes.all().pop().map(|(_, node)| node)
    }

    /// Records a pod's status and queues it for the status manager.
    pub(crate) fn update_status(&self, uid: &str, status: PodStatus) {
        if self.table.set(uid, status) {
            self.reports.add(uid.to_owned());
        }
    }
}

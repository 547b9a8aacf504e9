//! The attach/detach controller's decisions, as a pure function of the cluster's state.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use k8s_openapi::api::core::v1::{AttachedVolume, Node, PersistentVolume, PersistentVolumeClaim};
use k8s_openapi::api::storage::v1::{
    CSIDriver, VolumeAttachment, VolumeAttachmentSource, VolumeAttachmentSpec,
};
use kube::ResourceExt as _;
use kube::core::ObjectMeta;
use sha2::{Digest as _, Sha256};

use crate::owner;
use crate::pod_summary::PodSummary;
use crate::pods;

/// A volume's name in a Node's status is this, the driver, `^` and the handle.
const PREFIX: &str = "kubernetes.io/csi/";
/// The annotation of a Node whose kubelet leaves attaching to this controller.
const MANAGED: &str = "volumes.kubernetes.io/controller-managed-attach-detach";
/// The taint by which an administrator says that a node is powered off.
const OUT_OF_SERVICE: &str = "node.kubernetes.io/out-of-service";

#[derive(Default)]
pub(super) struct Cluster {
    pub(super) pods: Vec<Arc<PodSummary>>,
    pub(super) claims: Vec<Arc<PersistentVolumeClaim>>,
    pub(super) volumes: Vec<Arc<PersistentVolume>>,
    pub(super) nodes: Vec<Arc<Node>>,
    pub(super) attachments: Vec<Arc<VolumeAttachment>>,
    pub(super) drivers: Vec<Arc<CSIDriver>>,
}

#[derive(Default)]
pub(super) struct Plan {
    /// They do not depend on each other.
    pub(super) actions: Vec<Action>,
    pub(super) notices: Vec<Notice>,
    /// The VolumeAttachments that no pod needs, but whose volumes may still be mounted.
    pub(super) waiting: Vec<String>,
}

pub(super) enum Action {
    Attach(Arc<VolumeAttachment>),
    Detach(Arc<VolumeAttachment>),
    /// Sets `status.volumesAttached`.
    Report(Arc<Node>, Vec<AttachedVolume>),
}

/// An Event for a pod.
pub(super) struct Notice {
    pub(super) pod: Arc<PodSummary>,
    pub(super) is_failure: bool,
    pub(super) message: String,
}

/// What the controller reads of a Node.
#[derive(PartialEq)]
pub(super) struct NodeState {
    is_managed: bool,
    is_ready: bool,
    is_out_of_service: bool,
    in_use: Vec<String>,
    attached: Vec<String>,
}

/// A volume that pods need on a node.
struct Demand {
    volume: Arc<PersistentVolume>,
    pods: Vec<Arc<PodSummary>>,
}

/// A volume's name in the status of Nodes, and a node.
type Key = (String, String);

/// `is_overdue` says whether the VolumeAttachment of a name has waited too long for its volume to be unmounted.
pub(super) fn plan(cluster: &Cluster, is_overdue: impl Fn(&str) -> bool) -> Plan {
    let nodes = cluster.nodes.iter();
    let nodes: HashMap<_, _> = nodes.map(|it| (it.name_any(), NodeState::of(it))).collect();
    let demands = demands(cluster, &nodes);
    let existing = existing(cluster, &nodes);
    let mut plan = Plan::default();
    let mut usable: HashMap<&str, BTreeSet<&str>> = HashMap::new();
    for (key @ (volume, node), attachment) in &existing {
        let state = nodes.get(node);
        if attachment.metadata.deletion_timestamp.is_some()
            || state.is_some_and(|it| !it.is_managed)
        {
            continue;
        }
        let is_listed = state.is_some_and(|it| it.attached.contains(volume));
        if let Some(demand) = demands.get(key) {
            plan.note_progress(demand, attachment, is_listed);
        } else {
            let name = attachment.name_any();
            // The kubelet of a deleted Node may still be running.
            let is_mounted = state.is_none_or(|it| it.in_use.contains(volume));
            let is_forced = state.is_some_and(|it| it.is_out_of_service)
                || (state.is_none_or(|it| !it.is_ready) && is_overdue(&name));
            if is_mounted {
                plan.waiting.push(name);
            }
            if !is_mounted || is_forced {
                if !is_listed {
                    plan.actions.push(Action::Detach(attachment.clone()));
                }
                continue;
            }
        }
        if attachment.status.as_ref().is_some_and(|it| it.attached) {
            usable.entry(node).or_default().insert(volume);
        }
    }
    let mut taken: BTreeSet<&str> = existing.keys().map(|(volume, _)| volume.as_str()).collect();
    for (key, demand) in demands
        .iter()
        .filter(|(key, _)| !existing.contains_key(key))
    {
        if taken.insert(&key.0) || allows_multi_attach(&demand.volume) {
            plan.actions
                .extend(attachment(&demand.volume, key).map(Action::Attach));
        } else {
            plan.note_multi_attach(key, demand, &demands);
        }
    }
    for node in &cluster.nodes {
        let name = node.name_any();
        if nodes[&name].is_managed {
            plan.report(node, usable.remove(name.as_str()).unwrap_or_default());
        }
    }
    plan
}

/// The PVCs that a pod needs on its node, each with whether the pod has to own it.
pub(super) fn claims(pod: &PodSummary) -> impl Iterator<Item = (String, bool)> {
    let is_running = !pods::is_finished(pod) && !pod.node.is_empty();
    let volumes = pod.claims.iter().filter(move |_| is_running);
    volumes.map(|it| (it.claim_name.clone(), it.ephemeral.is_some()))
}

pub(super) fn attached(node: &Node) -> &[AttachedVolume] {
    let all = node
        .status
        .as_ref()
        .and_then(|it| it.volumes_attached.as_deref());
    all.unwrap_or_default()
}

impl NodeState {
    pub(super) fn of(node: &Node) -> Self {
        let status = node.status.as_ref();
        let mut conditions = status.iter().flat_map(|it| it.conditions.iter().flatten());
        let mut taints = node.spec.iter().flat_map(|it| it.taints.iter().flatten());
        Self {
            is_managed: node.annotations().contains_key(MANAGED),
            is_ready: conditions.any(|it| it.type_ == "Ready" && it.status == "True"),
            is_out_of_service: taints.any(|it| it.key == OUT_OF_SERVICE),
            in_use: status
                .and_then(|it| it.volumes_in_use.clone())
                .unwrap_or_default(),
            attached: attached(node).iter().map(|it| it.name.clone()).collect(),
        }
    }
}

impl Plan {
    fn note(&mut self, pod: &Arc<PodSummary>, is_failure: bool, message: String) {
        let pod = pod.clone();
        self.notices.push(Notice {
            pod,
            is_failure,
            message,
        });
    }

    fn note_progress(&mut self, demand: &Demand, attachment: &VolumeAttachment, is_listed: bool) {
        let (Some(status), name) = (&attachment.status, demand.volume.name_any()) else {
            return;
        };
        let outcome = match &status.attach_error {
            _ if status.attached && !is_listed => format!("succeeded for volume {name:?} "),
            Some(error) if !status.attached => {
                let cause = error.message.as_deref().unwrap_or_default();
                format!("failed for volume {name:?} : {cause}")
            }
            _ => return,
        };
        for pod in &demand.pods {
            self.note(
                pod,
                !status.attached,
                format!("AttachVolume.Attach {outcome}"),
            );
        }
    }

    fn note_multi_attach(&mut self, key: &Key, demand: &Demand, all: &BTreeMap<Key, Demand>) {
        let same = all.range((key.0.clone(), String::new())..);
        let elsewhere = same
            .take_while(|(other, _)| other.0 == key.0)
            .filter(|(other, _)| *other != key);
        let others: Vec<&Arc<PodSummary>> = elsewhere.flat_map(|(_, other)| &other.pods).collect();
        for pod in &demand.pods {
            // The names of pods in other namespaces are not this pod's owner's to know.
            let visible = others
                .iter()
                .filter(|other| *other.namespace == *pod.namespace);
            let names: Vec<String> = visible.map(|other| other.name.clone()).collect();
            let cause = match names.is_empty() {
                true => {
                    "exclusively attached to one node and can't be attached to another".to_owned()
                }
                false => format!("used by pod(s) {}", names.join(", ")),
            };
            let name = demand.volume.name_any();
            self.note(
                pod,
                true,
                format!("Multi-Attach error for volume {name:?} Volume is already {cause}"),
            );
        }
    }

    /// Entries of other volume plugins are kept.
    fn report(&mut self, node: &Arc<Node>, usable: BTreeSet<&str>) {
        let (own, foreign): (Vec<_>, Vec<_>) = attached(node)
            .iter()
            .partition(|it| it.name.starts_with(PREFIX));
        if own
            .iter()
            .map(|it| it.name.as_str())
            .collect::<BTreeSet<_>>()
            == usable
        {
            return;
        }
        let own = usable.into_iter().map(|name| AttachedVolume {
            name: name.to_owned(),
            device_path: String::new(),
        });
        let all = foreign.into_iter().cloned().chain(own).collect();
        self.actions.push(Action::Report(node.clone(), all));
    }
}

fn demands(cluster: &Cluster, nodes: &HashMap<String, NodeState>) -> BTreeMap<Key, Demand> {
    let claims = cluster.claims.iter();
    let known: HashMap<_, _> = claims
        .map(|it| ((it.namespace().unwrap_or_default(), it.name_any()), it))
        .collect();
    let volumes: HashMap<_, _> = cluster
        .volumes
        .iter()
        .map(|it| (it.name_any(), it))
        .collect();
    let skipping = cluster
        .drivers
        .iter()
        .filter(|it| it.spec.attach_required == Some(false));
    let skipping: BTreeSet<String> = skipping.map(|it| it.name_any()).collect();
    let needed = |pod: &PodSummary, (name, must_own): (String, bool)| {
        let node = pod.node.to_string();
        let claim = *known.get(&(pod.namespace.to_string(), name))?;
        let volume = *volumes.get(claim.spec.as_ref()?.volume_name.as_ref()?)?;
        let spec = volume.spec.as_ref()?;
        let is_needed = nodes.get(&node)?.is_managed
            && spec.claim_ref.as_ref()?.uid == claim.metadata.uid
            && (!must_own || owner::controls(pod, &**claim))
            && !skipping.contains(&spec.csi.as_ref()?.driver);
        is_needed.then_some(((unique_name(volume)?, node), volume))
    };
    let mut demands = BTreeMap::new();
    for pod in &cluster.pods {
        for (key, volume) in self::claims(pod).filter_map(|claim| needed(pod, claim)) {
            let demand = demands.entry(key).or_insert_with(|| Demand {
                volume: volume.clone(),
                pods: Vec::new(),
            });
            if demand
                .pods
                .last()
                .is_none_or(|last| !Arc::ptr_eq(last, pod))
            {
                demand.pods.push(pod.clone());
            }
        }
    }
    demands
}

/// The VolumeAttachments that have the name this controller gives them. If the PV is gone, the Node knows the volume.
fn existing(
    cluster: &Cluster,
    nodes: &HashMap<String, NodeState>,
) -> BTreeMap<Key, Arc<VolumeAttachment>> {
    let volumes = cluster.volumes.iter();
    let names: HashMap<_, _> = volumes
        .filter_map(|it| Some((it.name_any(), unique_name(it)?)))
        .collect();
    let identify = |attachment: &Arc<VolumeAttachment>| {
        let (spec, name) = (&attachment.spec, attachment.metadata.name.clone());
        let of_volume = names.get(spec.source.persistent_volume_name.as_ref()?);
        let of_node = nodes.get(&spec.node_name).into_iter();
        let mut candidates = of_volume
            .into_iter()
            .chain(of_node.flat_map(|it| it.attached.iter().chain(&it.in_use)));
        let volume = candidates.find(|volume| attachment_name(volume, &spec.node_name) == name)?;
        Some(((volume.clone(), spec.node_name.clone()), attachment.clone()))
    };
    cluster.attachments.iter().filter_map(identify).collect()
}

fn attachment(volume: &PersistentVolume, (name, node): &Key) -> Option<Arc<VolumeAttachment>> {
    Some(Arc::new(VolumeAttachment {
        metadata: ObjectMeta {
            name: attachment_name(name, node),
            ..ObjectMeta::default()
        },
        spec: VolumeAttachmentSpec {
            attacher: volume.spec.as_ref()?.csi.as_ref()?.driver.clone(),
            node_name: node.clone(),
            source: VolumeAttachmentSource {
                persistent_volume_name: volume.metadata.name.clone(),
                inline_volume_spec: None,
            },
        },
        status: None,
    }))
}

fn unique_name(volume: &PersistentVolume) -> Option<String> {
    let source = volume.spec.as_ref()?.csi.as_ref()?;
    Some(format!(
        "{PREFIX}{}^{}",
        source.driver, source.volume_handle
    ))
}

/// The kubelet computes the same name.
fn attachment_name(unique_name: &str, node: &str) -> Option<String> {
    let (driver, handle) = unique_name.strip_prefix(PREFIX)?.split_once('^')?;
    Some(format!(
        "csi-{:x}",
        Sha256::digest([handle, driver, node].concat())
    ))
}

fn allows_multi_attach(volume: &PersistentVolume) -> bool {
    let mut modes = volume
        .spec
        .iter()
        .flat_map(|it| it.access_modes.iter().flatten());
    modes.any(|mode| matches!(mode.as_str(), "ReadWriteMany" | "ReadOnlyMany"))
}

//! The VolumeBinding plugin: a pod fits only where its PersistentVolumes are reachable or can be provisioned. A
//! `WaitForFirstConsumer` PVC gets its volume with the decision: an existing PV, or one provisioned for the node.
//!
//! CSIStorageCapacity filters nodes, but does not score them.

#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use super::node_resources::line;
use super::{Check, MAX_SCORE, Plugin, Scope, Unschedulable};
use crate::cluster_event::{ClusterEvent, Storage as Change};
use crate::snapshot::{NodeInfo, Snapshot, Storage};
use crate::view::storage::{Claim, Volume};
use crate::view::{Node, Pod, selects};

/// The score of a PV by the percentage of it that is requested.
const SHAPE: [(i64, i64); 2] = [(0, MAX_SCORE), (100, 0)];

/// Filters and scores nodes by whether the pod's PVCs can be bound there.
#[derive(Clone, Copy, Debug)]
pub(super) struct VolumeBinding;

/// The volume bindings to make before a pod is bound to its node.
#[derive(Clone, Debug, Default)]
pub struct Bindings {
    /// PVCs matched with existing PVs.
    pub found: Vec<(Arc<Claim>, Arc<Volume>)>,
    /// PVCs that need dynamic provisioning.
    pub made: Vec<Arc<Claim>>,
}

impl Bindings {
    /// Whether there is nothing to do.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.found.is_empty() && self.made.is_empty()
    }
}

/// The claims of a pod.
#[derive(Clone, Default)]
struct Claims {
    bound: Vec<Arc<Claim>>,
    /// Unbound `WaitForFirstConsumer` PVCs, the smallest first.
    waiting: Vec<Arc<Claim>>,
}

impl Plugin for VolumeBinding {
    fn name(&self) -> &'static str {
        "VolumeBinding"
    }

    fn prepare<'a>(
        &'a self,
        pod: &'a Pod,
        world: &'a Snapshot,
    ) -> Result<Scope<'a>, Unschedulable> {
        if pod.claims.is_empty() {
            return Ok(Scope::default());
        }
        Ok(Scope::each(HasVolumes {
            claims: claims(pod, &world.storage)?,
            storage: &world.storage,
        }))
    }

    fn score(&self, pod: &Pod, world: &Snapshot, hosts: &[&NodeInfo]) -> Option<Vec<i64>> {
        let claims = claims(pod, &world.storage).ok()?;
        if claims.waiting.is_empty() {
            return None;
        }
        let score = |host: &&NodeInfo| {
            let bindings = find(&claims, &host.node, &world.storage).unwrap_or_default();
            capacity_score(&bindings)
        };
        Some(hosts.iter().map(score).collect())
    }

    fn helps(&self, pod: &Pod, event: &ClusterEvent<'_>, _: &Snapshot) -> bool {
        match event {
            ClusterEvent::NodeAdded(_) | ClusterEvent::Storage(Change::Volume | Change::Class) => {
                true
            }
            ClusterEvent::NodeChanged(old, new) => old.labels != new.labels,
            ClusterEvent::Storage(Change::Claim(claim)) => {
                claim.namespace == pod.namespace()
                    && pod.claims.iter().any(|used| used.name == claim.name)
            }
            _ => false,
        }
    }
}

#[derive(Clone)]
struct HasVolumes<'a> {
    claims: Claims,
    storage: &'a Storage,
}

impl<'a> Check<'a> for HasVolumes<'a> {
    fn fits(&self, host: &NodeInfo) -> Result<(), Unschedulable> {
        find(&self.claims, &host.node, self.storage).map(drop)
    }

    fn copy(&self) -> Box<dyn Check<'a> + 'a> {
        Box::new(self.clone())
    }
}

/// The PVs to bind and to provision for a pod, on a node that has passed the filter.
#[must_use]
pub(crate) fn bindings(pod: &Pod, node: &Node, storage: &Storage) -> Bindings {
    if pod.claims.is_empty() {
        return Bindings::default();
    }
    let found = claims(pod, storage).and_then(|claims| find(&claims, node, storage));
    found.unwrap_or_default()
}

/// Finds the claims of a pod.
fn claims(pod: &Pod, storage: &Storage) -> Result<Claims, Unschedulable> {
    let mut claims = Claims::default();
    let mut has_unbound_immediate = false;
    for used in &pod.claims {
        let name = &used.name;
        let Some(claim) = storage.claim(pod.namespace(), name) else {
            return Err(Unschedulable::unresolvable(match used.is_ephemeral {
                true => format!(
                    "waiting for ephemeral volume controller to create the persistentvolumeclaim {name:?}"
                ),
                false => format!("persistentvolumeclaim {name:?} not found"),
            }));
        };
        if claim.is_lost {
            let volume = &claim.volume;
            return Err(Unschedulable::unresolvable(format!(
                "persistentvolumeclaim {name:?} bound to non-existent persistentvolume {volume:?}"
            )));
        }
        if claim.is_leaving {
            let reason = format!("persistentvolumeclaim {name:?} is being deleted");
            return Err(Unschedulable::unresolvable(reason));
        }
        if used.is_ephemeral && claim.owner.as_deref() != Some(&*pod.uid) {
            let (namespace, pod) = (pod.namespace(), &pod.name);
            return Err(Unschedulable::unresolvable(format!(
                "PVC {namespace}/{name} was not created for pod {namespace}/{pod} (pod is not owner)"
            )));
        }
        let waits = || {
            storage
                .classes
                .get(&claim.class)
                .is_some_and(|class| class.waits)
        };
        if claim.is_bound && !claim.volume.is_empty() {
            claims.bound.push(claim.clone());
        } else if claim.volume.is_empty() && waits() {
            claims.waiting.push(claim.clone());
        } else {
            has_unbound_immediate = true;
        }
    }
    if has_unbound_immediate {
        let reason = "pod has unbound immediate PersistentVolumeClaims";
        return Err(Unschedulable::unresolvable(reason));
    }
    claims.waiting.sort_by_key(|claim| claim.size);
    Ok(claims)
}

/// Finds volumes for claims on a node.
fn find(claims: &Claims, node: &Node, storage: &Storage) -> Result<Bindings, Unschedulable> {
    let mut reasons: Vec<Cow<'static, str>> = Vec::new();
    for claim in &claims.bound {
        let Some(volume) = storage.volumes.get(&claim.volume) else {
            let reason =
                "node(s) unavailable due to one or more pvc(s) bound to non-existent pv(s)";
            reasons.push(reason.into());
            break;
        };
        if !reaches(volume, node) {
            reasons.push("node(s) didn't match PersistentVolume's node affinity".into());
            break;
        }
    }
    let bindings = find_waiting(&claims.waiting, node, storage);
    if let Err(reason) = bindings {
        // Node conflicts are listed first, missing PVs last.
        let at = usize::from(
            reasons
                .first()
                .is_some_and(|first| first.contains("affinity")),
        );
        reasons.insert(at, reason.into());
    }
    match bindings.ok().filter(|_| reasons.is_empty()) {
        Some(bindings) => Ok(bindings),
        None => Err(Unschedulable {
            reasons,
            is_final: true,
        }),
    }
}

fn find_waiting(
    claims: &[Arc<Claim>],
    node: &Node,
    storage: &Storage,
) -> Result<Bindings, &'static str> {
    const NOT_FOUND: &str = "node(s) didn't find available persistent volumes to bind";
    let mut bindings = Bindings::default();
    for claim in claims {
        let chosen = storage.node_of(claim);
        if chosen.is_some_and(|chosen| chosen != node.name) {
            return Err(NOT_FOUND);
        }
        let taken: Vec<&str> = bindings
            .found
            .iter()
            .map(|(_, volume)| &*volume.name)
            .collect();
        let volume = match chosen {
            Some(_) => None,
            None => smallest(claim, node, storage, &taken),
        };
        if let Some(volume) = volume {
            bindings.found.push((claim.clone(), volume));
            continue;
        }
        let class = storage.classes.get(&claim.class).ok_or(NOT_FOUND)?;
        if class.provisioner.is_empty() || !class.reaches(&node.labels) {
            return Err(NOT_FOUND);
        }
        if !storage.csi.has_capacity(class, claim.size, &node.labels) {
            return Err("node(s) did not have enough free storage");
        }
        bindings.made.push(claim.clone());
    }
    Ok(bindings)
}

/// The PV that is pre-bound to a PVC, or else the smallest match.
fn smallest(claim: &Claim, node: &Node, storage: &Storage, taken: &[&str]) -> Option<Arc<Volume>> {
    let is_match = |volume: &&Arc<Volume>| {
        !taken.contains(&volume.name.as_str())
            && !storage.is_assumed_for_other(volume, claim)
            && (volume.claim.is_none() || volume.is_for(claim))
            && volume.size >= claim.size
            && volume.form == claim.form
            && volume.attributes == claim.attributes
            && !volume.is_leaving
    };
    let of_class = storage
        .volumes
        .values()
        .filter(|volume| volume.class == claim.class);
    let possible: Vec<&Arc<Volume>> = of_class.filter(is_match).collect();
    if let Some(kept) = possible.iter().find(|volume| volume.is_for(claim)) {
        return reaches(kept, node).then(|| (*kept).clone());
    }
    let is_wanted = |volume: &&&Arc<Volume>| {
        let selector = claim.selector.as_ref();
        volume.is_available
            && selector.is_none_or(|selector| selects(selector, &volume.labels))
            && claim.modes.is_subset(&volume.modes)
            && reaches(volume, node)
    };
    let found = possible
        .iter()
        .filter(is_wanted)
        .min_by_key(|volume| volume.size);
    found.map(|volume| (*volume).clone())
}

fn reaches(volume: &Volume, node: &Node) -> bool {
    let nodes = volume.nodes.as_ref();
    nodes.is_none_or(|terms| terms.matches("", &node.labels))
}

/// The mean of the scores of the StorageClasses.
fn capacity_score(bindings: &Bindings) -> i64 {
    let mut classes: BTreeMap<&str, (i64, i64)> = BTreeMap::new();
    for (claim, volume) in &bindings.found {
        let (requested, size) = classes.entry(&volume.class).or_default();
        *requested = requested.saturating_add(claim.size);
        *size = size.saturating_add(volume.size);
    }
    let capacity_score = |(requested, size): &(i64, i64)| match size {
        0 => line(&SHAPE, 100),
        _ if requested > size => line(&SHAPE, 100),
        _ => line(&SHAPE, requested.saturating_mul(100) / size),
    };
    let sum: i64 = classes.values().map(capacity_score).sum();
    let count = i64::try_from(classes.len()).unwrap_or(1);
    // Halves are rounded up.
    (2 * sum + count).checked_div(2 * count).unwrap_or(0)
}

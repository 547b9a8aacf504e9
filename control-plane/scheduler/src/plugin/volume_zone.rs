//! The VolumeZone plugin: restricts a pod to the zones and regions in the labels of its PersistentVolumes.

use super::{Check, Plugin, Scope, Unschedulable};
use crate::cluster_event::{ClusterEvent, Storage as Change};
use crate::snapshot::{NodeInfo, Snapshot};
use crate::view::Pod;

/// The labels, with the newer name for each.
const LABELS: [(&str, &str); 4] = [
    (
        "failure-domain.beta.kubernetes.io/zone",
        "topology.kubernetes.io/zone",
    ),
    (
        "failure-domain.beta.kubernetes.io/region",
        "topology.kubernetes.io/region",
    ),
    ("topology.kubernetes.io/zone", "topology.kubernetes.io/zone"),
    (
        "topology.kubernetes.io/region",
        "topology.kubernetes.io/region",
    ),
];

/// Rejects nodes outside the zone or region of the pod's PVs.
#[derive(Clone, Copy, Debug)]
pub(super) struct VolumeZone;

impl Plugin for VolumeZone {
    fn name(&self) -> &'static str {
        "VolumeZone"
    }

    fn prepare<'a>(
        &'a self,
        pod: &'a Pod,
        world: &'a Snapshot,
    ) -> Result<Scope<'a>, Unschedulable> {
        let storage = &world.storage;
        let claims = pod
            .claims
            .iter()
            .filter_map(|used| storage.claim(pod.namespace(), &used.name));
        let volumes = claims.filter_map(|claim| storage.volumes.get(&claim.volume));
        let zone_labels = volumes.flat_map(|volume| {
            LABELS.iter().filter_map(|(label, newer)| {
                let values = volume.labels.get(*label)?;
                // Volumes that are in several zones name them all.
                Some((*label, *newer, values.split("__").collect()))
            })
        });
        let zone_labels: Vec<ZoneLabel<'_>> = zone_labels.collect();
        if zone_labels.is_empty() {
            return Ok(Scope::default());
        }
        Ok(Scope::each(ZoneFilter(zone_labels)))
    }

    fn helps(&self, _: &Pod, event: &ClusterEvent<'_>, _: &Snapshot) -> bool {
        match event {
            ClusterEvent::NodeAdded(_) => true,
            ClusterEvent::NodeChanged(old, new) => old.labels != new.labels,
            ClusterEvent::Storage(Change::Claim(_) | Change::Volume | Change::Class) => true,
            _ => false,
        }
    }
}

/// A label, its newer name, and the values of which a node has to have one.
type ZoneLabel<'a> = (&'static str, &'static str, Vec<&'a str>);

#[derive(Clone)]
struct ZoneFilter<'a>(Vec<ZoneLabel<'a>>);

impl<'a> Check<'a> for ZoneFilter<'a> {
    fn fits(&self, host: &NodeInfo) -> Result<(), Unschedulable> {
        let labels = &host.node.labels;
        if !LABELS.iter().any(|(label, _)| labels.contains_key(*label)) {
            return Ok(());
        }
        let is_in_zone = |(label, newer, values): &ZoneLabel<'_>| {
            let found = labels.get(*label).or_else(|| labels.get(*newer));
            found.is_some_and(|value| values.contains(&value.as_str()))
        };
        if self.0.iter().all(is_in_zone) {
            return Ok(());
        }
        Err(Unschedulable::unresolvable(
            "node(s) had no available volume zone",
        ))
    }

    fn copy(&self) -> Box<dyn Check<'a> + 'a> {
        Box::new(self.clone())
    }
}

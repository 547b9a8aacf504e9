//! The taints of allocated devices, and until when a claim tolerates them.

use std::collections::HashMap;
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};

use crate::device_summary::{Claim, Device, Rule, Slice, Taint, Toleration};
use crate::nodes::NO_EXECUTE;
use crate::shared_informer::Change;

/// The ResourceSlices by driver and pool.
#[derive(Default)]
pub(super) struct Pools(HashMap<(String, String), Vec<Arc<Slice>>>);

impl Pools {
    pub(super) fn update(&mut self, change: &Change<Slice>) {
        if let Some(old) = &change.old
            && let Some(slices) = self.0.get_mut(&pool_of(old))
        {
            slices.retain(|it| it.metadata.name != old.metadata.name);
            if slices.is_empty() {
                self.0.remove(&pool_of(old));
            }
        }
        if let Some(new) = &change.new {
            self.0.entry(pool_of(new)).or_default().push(new.clone());
        }
    }

    /// Whether a device in the pool of this slice has a `NoExecute` taint.
    pub(super) fn is_tainted(&self, slice: &Slice) -> bool {
        let slices = self.0.get(&pool_of(slice));
        slices.is_some_and(|it| devices(it).flat_map(no_execute).next().is_some())
    }

    /// When the taints in slices evict the pods of a claim.
    pub(super) fn deadline(&self, claim: &Claim) -> Option<Timestamp> {
        let deadlines = claim.devices().filter_map(|allocated| {
            let slices = self
                .0
                .get(&(allocated.driver.clone(), allocated.pool.clone()))?;
            let device = devices(slices).find(|it| it.name == allocated.device)?;
            no_execute(device)
                .filter_map(|it| deadline(it, &allocated.tolerations))
                .min()
        });
        deadlines.min()
    }

    /// The number of published devices that a rule selects.
    pub(super) fn selected_by(&self, rule: &Rule) -> usize {
        let counts = self.0.iter().map(|((driver, pool), slices)| {
            devices(slices)
                .filter(|it| rule.selects(driver, pool, &it.name))
                .count()
        });
        counts.sum()
    }
}

/// When a rule evicts the pods of a claim, supposing that its effect is `NoExecute`.
pub(super) fn rule_deadline(rule: &Rule, claim: &Claim) -> Option<Timestamp> {
    let selected = claim
        .devices()
        .filter(|it| rule.selects(&it.driver, &it.pool, &it.device));
    selected
        .filter_map(|it| deadline(&rule.spec.taint, &it.tolerations))
        .min()
}

/// An unlimited toleration wins, and otherwise the shortest. As in Kubernetes, only those that name the effect count.
fn deadline(taint: &Taint, tolerations: &[Toleration]) -> Option<Timestamp> {
    let matching = tolerations.iter().filter(|it| {
        it.effect == NO_EXECUTE
            && (it.key.is_empty() || it.key == taint.key)
            && (it.operator == "Exists" || it.value == taint.value)
    });
    // `None` sorts first.
    let seconds = matching
        .map(|it| it.toleration_seconds)
        .min()
        .unwrap_or(Some(0))?;
    let added = taint
        .time_added
        .as_ref()
        .map_or(Timestamp::UNIX_EPOCH, |it| it.0);
    Some(reconcile::time::add(
        added,
        SignedDuration::from_secs(seconds.max(0)),
    ))
}

fn pool_of(slice: &Slice) -> (String, String) {
    (slice.spec.driver.clone(), slice.spec.pool.name.clone())
}

/// The devices of a pool's latest generation.
fn devices(slices: &[Arc<Slice>]) -> impl Iterator<Item = &Device> {
    let latest = slices.iter().map(|it| it.spec.pool.generation).max();
    let current = slices
        .iter()
        .filter(move |it| Some(it.spec.pool.generation) == latest);
    current.flat_map(|it| &it.spec.devices)
}

fn no_execute(device: &Device) -> impl Iterator<Item = &Taint> {
    device.taints.iter().filter(|it| it.effect == NO_EXECUTE)
}

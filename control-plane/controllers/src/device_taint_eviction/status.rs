//! The condition `EvictionInProgress` of a DeviceTaintRule, with the reasons and messages of Kubernetes.

use std::collections::HashSet;

use reconcile::Error;
use reconcile::informer::Key;
use reconcile::queue::Next;
use serde_json::json;

use super::State;
use super::taints::rule_deadline;
use crate::device_summary::Rule;
use crate::nodes::NO_EXECUTE;
use crate::object::{self, Object as _};

const CONDITION: &str = "EvictionInProgress";
const PENDING: &str = "PodsPendingEviction";

/// What a rule affects.
#[derive(Default)]
pub(super) struct Counts {
    pub(super) published: usize,
    pub(super) allocated: usize,
    pub(super) pods: usize,
    pub(super) namespaces: usize,
    pub(super) evicted: usize,
}

impl State {
    pub(super) async fn sync_rule(&self, key: Key) -> Result<Next, Error> {
        let Some(rule) = self.rules.get(&key) else {
            return Ok(Next::Done);
        };
        let (effect, generation) = (rule.spec.taint.effect.as_str(), rule.metadata.generation);
        let (reason, message) = self.count(&rule).describe(effect);
        let is_current = rule.status.conditions.iter().any(|it| {
            it.type_ == CONDITION
                && it.observed_generation == generation
                && (effect != NO_EXECUTE || it.reason == reason && it.message == message)
        });
        if is_current {
            return Ok(Next::Done);
        }
        let status = if reason == PENDING { "True" } else { "False" };
        let patch = json!({"metadata": {"uid": rule.metadata.uid}, "status": {"conditions": [{
            "type": CONDITION, "status": status, "reason": reason, "message": message,
            "observedGeneration": generation, "lastTransitionTime": object::now(),
        }]}});
        match self.rules.patch_status(&self.client, &rule, &patch).await {
            Err(error) if !error.is_not_found() => Err(error),
            Ok(_) | Err(_) => Ok(Next::Done),
        }
    }

    fn count(&self, rule: &Rule) -> Counts {
        let claims = self.claims.values();
        let devices = claims.iter().flat_map(|it| it.devices());
        let allocated = devices
            .filter(|it| rule.selects(&it.driver, &it.pool, &it.device))
            .count();
        let affected = claims.iter().filter(|it| rule_deadline(rule, it).is_some());
        let pods: HashSet<Key> = affected
            .flat_map(|it| self.consumers(it))
            .map(|it| it.metadata().key())
            .collect();
        let namespaces: HashSet<&String> = pods.iter().map(|it| &it.namespace).collect();
        let published = self.pools.lock().selected_by(rule);
        let evicted = self
            .evicted
            .lock()
            .get(rule.metadata().uid)
            .copied()
            .unwrap_or_default();
        Counts {
            published,
            allocated,
            pods: pods.len(),
            namespaces: namespaces.len(),
            evicted,
        }
    }
}

impl Counts {
    /// The reason and the message.
    pub(super) fn describe(&self, effect: &str) -> (&'static str, String) {
        let namespaces = counted(self.namespaces, "namespace", "different namespaces");
        let (reason, mut message) = match effect {
            NO_EXECUTE if self.pods > 0 => {
                let pods = counted(self.pods, "pod needs", "pods need");
                (PENDING, format!("{pods} to be evicted in {namespaces}."))
            }
            NO_EXECUTE if self.evicted > 0 => ("Completed", String::new()),
            NO_EXECUTE => ("NotStarted", String::new()),
            "None" => {
                let message = format!(
                    "{} selected. {} selected. {} would be evicted in {namespaces} if the effect was NoExecute. \
                     This information will not be updated again. Recreate the DeviceTaintRule to trigger an update.",
                    counted(self.published, "published device", "published devices"),
                    counted(self.allocated, "allocated device", "allocated devices"),
                    counted(self.pods, "pod", "pods"),
                );
                ("NoEffect", message)
            }
            _ => (
                "OtherEffect",
                "Eviction only happens for the NoExecute effect.".to_owned(),
            ),
        };
        if self.evicted > 0 {
            let pods = counted(self.evicted, "pod", "pods");
            message = format!("{message} {pods} evicted since starting the controller.");
        }
        (reason, message.trim_start().to_owned())
    }
}

fn counted(count: usize, one: &str, several: &str) -> String {
    format!("{count} {}", if count == 1 { one } else { several })
}

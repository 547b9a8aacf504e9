//! The extended resources in a quota's status, which ResourceClaims consume as well as pods.

use api::quota::{self, Evaluator, extended};
use api::resource_list;
use jiff::Timestamp;
use reconcile::informer::Key;
use serde_json::Value;

use super::State;

/// The key of the informer of DeviceClasses.
pub(super) fn classes() -> Evaluator {
    Evaluator::Count {
        group: "resource.k8s.io".to_owned(),
        resource: "deviceclasses".to_owned(),
    }
}

/// The resources that the status of a quota depends on.
pub(super) fn watched(quota: &Value) -> Vec<Evaluator> {
    let mut all = quota::evaluators(quota);
    if charges_claims(quota) {
        all.extend([Evaluator::DeviceClaims, classes()]);
    }
    all
}

impl State {
    /// Adds the usage of claims to a status that has that of pods.
    pub(super) fn add_extended(&self, namespace: &str, quota: &Value, status: &mut Value) {
        if !charges_claims(quota) {
            return;
        }
        let stores = [Evaluator::Pods, Evaluator::DeviceClaims, classes()];
        let [Some(pods), Some(claims), Some(classes)] =
            stores.map(|it| self.objects.lock().get(&it).cloned())
        else {
            return;
        };
        let mut used = resource_list::from_json(&status["used"]);
        if pods.is_synced() && claims.is_synced() && classes.is_synced() {
            let key = |namespace: &str, name: &str| Key {
                namespace: namespace.to_owned(),
                name: name.to_owned(),
            };
            let claims = claims.within(namespace);
            let mut added = extended::usage(
                claims.iter().map(|(_, claim)| &***claim),
                |name| classes.get(&key("", name)).map(|it| (*it).clone()),
                |name| pods.get(&key(namespace, name)).map(|it| (*it).clone()),
                Timestamp::now(),
            );
            added.retain(|name, _| used.contains_key(name));
            resource_list::add(&mut used, &added);
        } else {
            // A part of the sum would let requests exceed the quota.
            let mut before = resource_list::from_json(&quota["status"]["used"]);
            before.retain(|name, _| extended::tracks(name) && used.contains_key(name));
            used.retain(|name, _| !extended::tracks(name));
            used.extend(before);
        }
        status["used"] = resource_list::to_json(&used);
    }
}

fn charges_claims(quota: &Value) -> bool {
    let mut hard = quota["spec"]["hard"].as_object().into_iter().flatten();
    hard.any(|(name, _)| extended::tracks(name))
        && Evaluator::DeviceClaims.is_in_scope(quota, &Value::Null)
}

//! Finds changes of roles, webhooks and policies that a lagging cache lacks. Current data must not be served, or
//! written, under rules that have been replaced.

use std::time::Duration;

use futures::future::try_join_all;
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::Cache;
use crate::storage::StoreError;
use crate::storage::keys::after_prefix;

/// For how long requests share one comparison.
const SHARED_FOR: Duration = Duration::from_millis(500);

const RBAC: [&str; 4] = [
    "clusterrolebindings",
    "clusterroles",
    "rolebindings",
    "roles",
];
/// The prefixes of the resources that restrict writes in all namespaces.
pub(super) const ADMISSION: [&str; 6] = [
    "mutatingadmissionpolicies",
    "mutatingadmissionpolicybindings",
    "mutatingwebhookconfigurations",
    "validatingadmissionpolicies",
    "validatingadmissionpolicybindings",
    "validatingwebhookconfigurations",
];

/// The last comparison with its time. The lock is held while one is made.
pub(super) type Slot = Mutex<Option<(Instant, Missed)>>;

/// What the store has and the cache lacks.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Missed {
    /// A role or binding was changed or deleted. A new one takes no permission away.
    pub(crate) revocation: bool,
    /// A webhook or policy was created, changed or deleted.
    pub(crate) admission_rule: bool,
}

/// How the stored objects of a resource differ from the cached ones.
#[derive(PartialEq)]
enum Difference {
    None,
    Additions,
    Changes,
}

impl Cache {
    /// Compares the cached rules with the stored ones.
    pub(crate) async fn missed_rules(&self) -> Result<Missed, StoreError> {
        let mut slot = self.missed.lock().await;
        if let Some((_, missed)) = slot.filter(|(at, _)| at.elapsed() < SHARED_FOR) {
            return Ok(missed);
        }
        let (rbac, admission) = tokio::try_join!(
            try_join_all(RBAC.map(|it| self.difference(it))),
            try_join_all(ADMISSION.map(|it| self.difference(it))),
        )?;
        let missed = Missed {
            revocation: rbac.contains(&Difference::Changes),
            admission_rule: admission.iter().any(|it| *it != Difference::None),
        };
        *slot = Some((Instant::now(), missed));
        Ok(missed)
    }

    async fn difference(&self, resource_prefix: &str) -> Result<Difference, StoreError> {
        let cached = self.snapshot(resource_prefix);
        let start = format!("{}{resource_prefix}/", self.prefix).into_bytes();
        let end = after_prefix(&start);
        let stored = self.store.list_keys(&start, &end, 0, 0).await?.items;
        let unchanged = stored.iter().filter(|it| {
            let object = self
                .split_key(&it.key)
                .and_then(|(_, key)| cached.object(key));
            object.is_some_and(|object| object.revision() == it.revision)
        });
        Ok(if unchanged.count() < cached.len() {
            Difference::Changes
        } else if stored.len() > cached.len() {
            Difference::Additions
        } else {
            Difference::None
        })
    }
}

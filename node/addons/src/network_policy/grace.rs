//! Delays new rules while they lack address groups.
//!
//! A node learns of a policy and of its groups through different streams. A missing group allows nothing, so rules
//! without it would drop legitimate traffic. The old rules stay for a short time instead, and new pods wait.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::Instant;

const GRACE: Duration = Duration::from_secs(2);
/// Before the first groups arrive, the server may have to list all pods.
const INITIAL_GRACE: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(super) struct Grace {
    since: Option<Instant>,
    /// The groups that the applied rules already lack. They delay nothing further.
    overdue: BTreeSet<String>,
}

impl Grace {
    /// How much longer to wait for the `missing` groups; `None` if the rules are to be applied.
    pub(super) fn remaining(
        &mut self,
        missing: &BTreeSet<String>,
        is_synced: bool,
    ) -> Option<Duration> {
        if !missing.is_subset(&self.overdue) {
            let waited = self.since.get_or_insert_with(Instant::now).elapsed();
            let limit = if is_synced { GRACE } else { INITIAL_GRACE };
            if waited < limit {
                return Some(limit - waited);
            }
            tracing::warn!(
                groups = missing.len(),
                "failed to receive peers of NetworkPolicies in time, denying their traffic"
            );
        }
        (self.since, self.overdue) = (None, missing.clone());
        None
    }
}

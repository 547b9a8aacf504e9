//! A store that is close to its quota.

use apiserver::compaction::{ALMOST_FULL_PERCENT, almost_full};

use super::Condition;

/// A store member's size and quota in bytes. A quota of 0 is none.
#[derive(Clone, Copy)]
pub(crate) struct Usage {
    pub(super) size: i64,
    pub(super) quota: i64,
}

impl Usage {
    /// The message leaves the size out, since each new message is a write to the store.
    pub(crate) fn condition(self) -> Condition {
        let Self { size, quota } = self;
        if quota <= 0 || size < almost_full(quota) {
            return Condition::Healthy;
        }
        let mut enough = quota;
        while almost_full(enough) <= size && enough < i64::MAX {
            enough = enough.saturating_mul(2);
        }
        Condition::Failing(format!(
            "the store has used over {ALMOST_FULL_PERCENT} % of its quota of {}, and rejects the writes that do not fit: \
             restart each server with --etcd-arg quota-backend-bytes={enough}, or delete objects and wait two minutes \
             (a full store deletes pods only with --force)",
            indicatif::HumanBytes(quota.unsigned_abs()),
        ))
    }
}

//! Batches reconciles while many pods start. Otherwise each pod that becomes ready rewrites the status of its ReplicaSet
//! and Deployment, and the Endpoints and EndpointSlice of its Service.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::pod_summary::PodSummary;
use crate::pods;
use crate::shared_informer::Change;

const WINDOW: Duration = Duration::from_secs(1);
/// This many changes in a window are reconciled at once.
const BURST: u32 = 100;
/// Each further one adds this to the delay, up to a window.
const STEP: Duration = Duration::from_millis(5);

/// A reconcile that visits up to this many objects follows each change.
const CHEAP_VISITS: usize = 100;
/// Far more than the visit of one object takes.
const DELAY_PER_VISIT: Duration = Duration::from_micros(100);

/// How long changes are collected for a reconcile that visits this many objects. Its share of the CPU then grows neither
/// with their number nor with the rate of changes.
pub(crate) fn delay_for_visits(objects: usize) -> Duration {
    let excess = u32::try_from(objects.saturating_sub(CHEAP_VISITS)).unwrap_or(u32::MAX);
    WINDOW.min(DELAY_PER_VISIT * excess)
}

/// Measures the rate of pod changes.
#[derive(Default)]
pub(crate) struct Batcher(Mutex<Counts>);

#[derive(Default)]
struct Counts {
    window_start: Option<Instant>,
    current: u32,
    previous: u32,
}

impl Batcher {
    /// How long the reconcile of a change may wait. That of a pod which stops serving does not.
    pub(crate) fn delay(&self, change: &Change<PodSummary>, now: Instant) -> Duration {
        if !is_starting(change) {
            return Duration::ZERO;
        }
        let mut counts = self.0.lock();
        let elapsed = now - *counts.window_start.get_or_insert(now);
        if elapsed >= WINDOW {
            counts.previous = if elapsed < 2 * WINDOW {
                counts.current
            } else {
                0
            };
            (counts.window_start, counts.current) = (Some(now), 0);
        }
        counts.current += 1;
        let excess = counts.current.max(counts.previous).saturating_sub(BURST);
        WINDOW.min(STEP * excess)
    }
}

/// Whether a change is a step of a pod towards being ready, which removes it from no Service.
pub(crate) fn is_starting(change: &Change<PodSummary>) -> bool {
    let Some(new) = change.new.as_deref().filter(|new| pods::is_active(new)) else {
        return false;
    };
    change.old.as_deref().is_none_or(|old| {
        !pods::is_ready(old) && old.labels == new.labels && new.ips.starts_with(&old.ips)
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::json;

    use super::*;

    fn change(was_ready: Option<&str>, is_ready: Option<&str>) -> Change<PodSummary> {
        let pod = |ready| {
            let pod = json!({"status": {"conditions": [{"type": "Ready", "status": ready}]}});
            Arc::new(PodSummary::from_json(&pod))
        };
        Change {
            key: Default::default(),
            old: was_ready.map(pod),
            new: is_ready.map(pod),
        }
    }

    #[test]
    fn only_a_large_reconcile_waits_and_for_at_most_a_second() {
        let delays = [100, 2100, usize::MAX].map(|it| delay_for_visits(it).as_millis());
        assert_eq!(delays, [0, 200, 1000]);
    }

    #[test]
    fn an_unready_pod_that_loses_a_label_or_an_address_is_not_starting() {
        for old in [
            json!({"metadata": {"labels": {"a": "b"}}}),
            json!({"status": {"podIPs": [{"ip": "10.0.0.1"}]}}),
        ] {
            let mut change = change(None, Some("False"));
            change.old = Some(Arc::new(PodSummary::from_json(&old)));
            assert!(!is_starting(&change), "{old}");
        }
    }

    #[test]
    fn only_starting_pods_wait_and_only_in_a_burst() {
        let (batcher, now) = (Batcher::default(), Instant::now());
        let started = change(Some("False"), Some("True"));
        let delays: Vec<_> = (0..1000).map(|_| batcher.delay(&started, now)).collect();
        assert_eq!(
            [delays[99], delays[100], delays[999]],
            [Duration::ZERO, STEP, WINDOW]
        );
        assert!(
            batcher
                .delay(&change(Some("True"), Some("False")), now)
                .is_zero()
        );
        assert!(batcher.delay(&change(Some("False"), None), now).is_zero());
        assert_eq!(batcher.delay(&started, now + WINDOW), WINDOW);
        assert!(batcher.delay(&started, now + 2 * WINDOW).is_zero());
    }
}

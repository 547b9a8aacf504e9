//! Which eviction thresholds are met, given successive observations of the signals.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::signals::{Level, Levels};
use crate::base::thresholds::{Amount, Policy, Signal};

/// A threshold that is met.
#[derive(Clone, Copy, Debug)]
pub(super) struct Breach {
    pub(super) signal: Signal,
    pub(super) is_soft: bool,
    pub(super) threshold: Amount,
    pub(super) level: Level,
    pub(super) since: Instant,
    /// Whether its grace period is over.
    pub(super) is_due: bool,
}

/// The thresholds that are met: hard ones first, then by the signal's urgency.
#[derive(Debug, Default)]
pub(super) struct Monitor(BTreeMap<(bool, Signal), Breach>);

impl Monitor {
    pub(super) fn update(&mut self, policy: &Policy, levels: &Levels, now: Instant) {
        let before = std::mem::take(&mut self.0);
        for (&signal, &level) in levels {
            let configured = match signal {
                Signal::AllocatableMemory => Signal::Memory,
                other => other,
            };
            let hard = policy
                .hard
                .get(&configured)
                .map(|it| (false, (*it, Duration::ZERO)));
            let soft = policy.soft.get(&configured).map(|it| (true, *it));
            for (is_soft, (threshold, grace)) in hard.into_iter().chain(soft) {
                let known = before.get(&(is_soft, signal));
                let value = |amount: &Amount| amount.of(level.capacity).value();
                let margin = policy.minimum_reclaim.get(&configured);
                let margin = margin.filter(|_| known.is_some_and(|it| it.is_due));
                if level.available >= value(&threshold).saturating_add(margin.map_or(0, value)) {
                    continue;
                }
                let since = known.map_or(now, |it| it.since);
                let is_due = now.duration_since(since) >= grace;
                let breach = Breach {
                    signal,
                    is_soft,
                    threshold,
                    level,
                    since,
                    is_due,
                };
                self.0.insert((is_soft, signal), breach);
            }
        }
    }

    pub(super) fn breaches(&self) -> impl Iterator<Item = &Breach> {
        self.0.values()
    }

    /// The breach to act on.
    pub(super) fn most_urgent(&self) -> Option<Breach> {
        self.breaches().find(|it| it.is_due).copied()
    }
}

//! The event correlator for `v1` Events: deduplication, aggregation of similar events, and the spam filter.
//!
//! Source of the rules and numbers: client-go, `tools/record/events_cache.go`.

#[cfg(test)]
mod tests;

use std::hash::{BuildHasher as _, RandomState};
use std::num::NonZeroUsize;

use faults::TokenBucket;
use jiff::{SignedDuration, Timestamp};
use lru::LruCache;
use tokio::time::Instant;

use super::Event;

/// The capacity of each cache.
const CACHE_SIZE: NonZeroUsize = NonZeroUsize::new(4096).expect("not zero");
/// At this many distinct messages for one object and reason, events are aggregated.
const AGGREGATE_AT: usize = 10;
/// Aggregation starts over after this long without a similar event.
const AGGREGATE_INTERVAL: SignedDuration = SignedDuration::from_secs(600);
/// The size of an object's token bucket.
const BURST: f64 = 25.0;
/// The time in which the bucket gains one token.
const REFILL_SECONDS: f64 = 300.0;

/// How events are correlated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Policy {
    /// Only identical events share an Event, whose `count` is the number of writes to it.
    Deduplicate,
    /// As client-go: similar events share an Event too, and `count` includes rate-limited and expired occurrences.
    Aggregate,
}

/// An event to write: created if its count is 1, patched otherwise.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Correlated {
    pub(super) name: String,
    pub(super) event: Event,
    pub(super) count: u32,
    pub(super) first: Timestamp,
}

#[derive(Debug)]
pub(super) struct Correlator {
    policy: Policy,
    hasher: RandomState,
    buckets: LruCache<Digest, TokenBucket>,
    groups: LruCache<Digest, Group>,
    observed: LruCache<Digest, Observed>,
}

/// A hash that stands for its value, which would take most of a cache's memory.
type Digest = u64;

/// An event's keys in the three caches.
struct Keys {
    object: Digest,
    /// Shared by events that differ only in their message.
    similar: Digest,
    identical: Digest,
}

/// The distinct messages of similar events.
#[derive(Debug)]
struct Group {
    messages: Vec<Digest>,
    updated: Timestamp,
}

#[derive(Debug)]
struct Observed {
    name: String,
    count: u32,
    first: Timestamp,
}

impl Correlator {
    pub(super) fn new(policy: Policy) -> Self {
        Self {
            policy,
            hasher: RandomState::new(),
            buckets: LruCache::sparse(CACHE_SIZE),
            groups: LruCache::sparse(CACHE_SIZE),
            observed: LruCache::sparse(CACHE_SIZE),
        }
    }

    /// Returns what to write for an event; `None` if the spam filter drops it.
    pub(super) fn correlate(&mut self, mut event: Event, now: Timestamp) -> Option<Correlated> {
        let keys = self.keys(&event);
        let mut key = keys.identical;
        let is_allowed = self.take_token(keys.object);
        if self.policy == Policy::Deduplicate && !is_allowed {
            return None;
        }
        if self.policy == Policy::Aggregate && self.should_aggregate(&keys, now) {
            event.message = format!("(combined from similar events): {}", event.message);
            key = keys.similar;
        }
        let correlated = self.observe(key, event, now);
        is_allowed.then_some(correlated)
    }

    /// Prepares `correlated` to be created again, after the server has expired its Event.
    pub(super) fn expired(&mut self, correlated: &mut Correlated, now: Timestamp) {
        if self.policy == Policy::Deduplicate {
            let key = self.keys(&correlated.event).identical;
            self.observed.pop(&key);
            *correlated = self.observe(key, correlated.event.clone(), now);
        }
    }

    fn keys(&self, event: &Event) -> Keys {
        let (hasher, regarding) = (&self.hasher, &event.regarding);
        let object = hasher.hash_one([
            &regarding.kind,
            &regarding.namespace,
            &regarding.name,
            &regarding.uid,
        ]);
        let similar = hasher.hash_one((
            object,
            &regarding.field_path,
            event.event_type,
            &event.reason,
        ));
        Keys {
            object,
            similar,
            identical: hasher.hash_one((similar, &event.message)),
        }
    }

    fn observe(&mut self, key: Digest, event: Event, now: Timestamp) -> Correlated {
        let observed = self.observed.get_or_insert_mut(key, || Observed {
            name: event.new_name(now),
            count: 0,
            first: now,
        });
        observed.count += 1;
        Correlated {
            name: observed.name.clone(),
            event,
            count: observed.count,
            first: observed.first,
        }
    }

    /// Adds an event to its group. Returns whether the group has enough distinct messages to be aggregated.
    fn should_aggregate(&mut self, keys: &Keys, now: Timestamp) -> bool {
        let group = self.groups.get_or_insert_mut(keys.similar, || Group {
            messages: Vec::new(),
            updated: now,
        });
        if now.duration_since(group.updated) > AGGREGATE_INTERVAL {
            group.messages.clear();
        }
        group.updated = now;
        if group.messages.len() < AGGREGATE_AT && !group.messages.contains(&keys.identical) {
            group.messages.push(keys.identical);
        }
        group.messages.len() >= AGGREGATE_AT
    }

    fn take_token(&mut self, object: Digest) -> bool {
        let now = Instant::now().into_std();
        let full = || TokenBucket::new(1.0 / REFILL_SECONDS, BURST, now);
        self.buckets.get_or_insert_mut(object, full).try_take(now)
    }
}

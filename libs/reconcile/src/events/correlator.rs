//! The event correlator for `v1` Events: deduplication, aggregation of similar events, and the spam filter.
//!
//! Source of the rules and numbers: client-go, `tools/record/events_cache.go`.

#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::collections::HashSet;
use std::num::NonZeroUsize;

use jiff::{SignedDuration, Timestamp};
use lru::LruCache;

use super::{Event, EventType};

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
    buckets: LruCache<ObjectKey, TokenBucket>,
    groups: LruCache<EventKey, Group>,
    observed: LruCache<EventKey, Observed>,
}

/// The kind, namespace, name and UID of an object.
type ObjectKey = [Option<String>; 4];

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct EventKey {
    object: ObjectKey,
    field_path: Option<String>,
    event_type: EventType,
    reason: Cow<'static, str>,
    /// `None` stands for all similar events.
    message: Option<String>,
}

#[derive(Debug)]
struct TokenBucket {
    tokens: f64,
    updated: Timestamp,
}

/// The distinct messages of similar events.
#[derive(Debug)]
struct Group {
    messages: HashSet<String>,
    updated: Timestamp,
}

#[derive(Debug)]
struct Observed {
    name: String,
    count: u32,
    first: Timestamp,
}

impl EventKey {
    fn new(event: &Event) -> Self {
        let object = &event.regarding;
        Self {
            object: [&object.kind, &object.namespace, &object.name, &object.uid].map(Clone::clone),
            field_path: object.field_path.clone(),
            event_type: event.event_type,
            reason: event.reason.clone(),
            message: Some(event.message.clone()),
        }
    }
}

impl Correlator {
    pub(super) fn new(policy: Policy) -> Self {
        Self {
            policy,
            buckets: LruCache::new(CACHE_SIZE),
            groups: LruCache::new(CACHE_SIZE),
            observed: LruCache::new(CACHE_SIZE),
        }
    }

    /// Returns what to write for an event; `None` if the spam filter drops it.
    pub(super) fn correlate(&mut self, mut event: Event, now: Timestamp) -> Option<Correlated> {
        let mut key = EventKey::new(&event);
        let is_allowed = self.take_token(key.object.clone(), now);
        if self.policy == Policy::Deduplicate && !is_allowed {
            return None;
        }
        if self.policy == Policy::Aggregate && self.should_aggregate(key.clone(), now) {
            event.message = format!("(combined from similar events): {}", event.message);
            key.message = None;
        }
        let correlated = self.observe(key, event, now);
        is_allowed.then_some(correlated)
    }

    /// Prepares `correlated` to be created again, after the server has expired its Event.
    pub(super) fn expired(&mut self, correlated: &mut Correlated, now: Timestamp) {
        if self.policy == Policy::Deduplicate {
            let key = EventKey::new(&correlated.event);
            self.observed.pop(&key);
            *correlated = self.observe(key, correlated.event.clone(), now);
        }
    }

    fn observe(&mut self, key: EventKey, event: Event, now: Timestamp) -> Correlated {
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
    fn should_aggregate(&mut self, mut key: EventKey, now: Timestamp) -> bool {
        let message = key.message.take();
        let group = self.groups.get_or_insert_mut(key, || Group {
            messages: HashSet::new(),
            updated: now,
        });
        if now.duration_since(group.updated) > AGGREGATE_INTERVAL {
            group.messages.clear();
        }
        group.updated = now;
        if group.messages.len() < AGGREGATE_AT {
            group.messages.extend(message);
        }
        group.messages.len() >= AGGREGATE_AT
    }

    fn take_token(&mut self, object: ObjectKey, now: Timestamp) -> bool {
        let bucket = self.buckets.get_or_insert_mut(object, || TokenBucket {
            tokens: BURST,
            updated: now,
        });
        let elapsed = now.duration_since(bucket.updated).as_secs_f64().max(0.0);
        bucket.updated = now;
        bucket.tokens = (bucket.tokens + elapsed / REFILL_SECONDS).min(BURST);
        if bucket.tokens < 1.0 {
            return false;
        }
        bucket.tokens -= 1.0;
        true
    }
}

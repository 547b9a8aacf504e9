//! Which events are written, and which are counted in one that is there.
//!
//! Source of the rules and numbers: client-go, `tools/record/events_cache.go`.

use std::collections::HashSet;
use std::num::NonZeroUsize;

use jiff::{SignedDuration, Timestamp};
use lru::LruCache;

use super::{Event, Object};

/// Objects, groups and events that are remembered.
const REMEMBERED: NonZeroUsize = NonZeroUsize::new(4096).expect("it is not zero");
/// So many different messages of one reason are told one by one.
const DIFFERENT: usize = 10;
/// For so long they belong together.
const TOGETHER: SignedDuration = SignedDuration::from_secs(600);
/// Events that an object may have at once.
const BURST: f64 = 25.0;
/// Seconds until it may have one more.
const REFILL: f64 = 300.0;

/// What has been told.
#[derive(Debug)]
pub(super) struct Correlator {
    allowances: LruCache<Object, Allowance>,
    groups: LruCache<Event, Group>,
    told: LruCache<Event, Told>,
}

/// An event to be written: made if its count is 1, else changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Write {
    pub(super) name: String,
    pub(super) event: Event,
    pub(super) count: u32,
    pub(super) first: Timestamp,
}

#[derive(Debug)]
struct Allowance {
    left: f64,
    at: Timestamp,
}

#[derive(Debug)]
struct Group {
    messages: HashSet<String>,
    at: Timestamp,
}

#[derive(Clone, Debug)]
struct Told {
    name: String,
    count: u32,
    first: Timestamp,
}

impl Default for Correlator {
    fn default() -> Self {
        Self {
            allowances: LruCache::new(REMEMBERED),
            groups: LruCache::new(REMEMBERED),
            told: LruCache::new(REMEMBERED),
        }
    }
}

impl Correlator {
    /// What is to be written of an event, if anything.
    pub(super) fn take(&mut self, mut event: Event, now: Timestamp) -> Option<Write> {
        let mut key = event.clone();
        if self.is_flood(&event, now) {
            event.message = format!("(combined from similar events): {}", event.message);
            key.message.clear();
        }
        let told = self.told.get_or_insert_mut(key, || Told {
            name: format!("{}.{:x}", event.object.name, now.as_nanosecond()),
            count: 0,
            first: now,
        });
        told.count += 1;
        let told = told.clone();
        // Counted all the same, as upstream does.
        if !self.may(&event.object, now) {
            return None;
        }
        Some(Write {
            name: told.name,
            event,
            count: told.count,
            first: told.first,
        })
    }

    /// Whether an object has had so many different messages for one reason that they become one.
    fn is_flood(&mut self, event: &Event, now: Timestamp) -> bool {
        let key = Event {
            message: String::new(),
            ..event.clone()
        };
        let fresh = || Group {
            messages: HashSet::new(),
            at: now,
        };
        let group = self.groups.get_or_insert_mut(key, fresh);
        if now.duration_since(group.at) > TOGETHER {
            *group = fresh();
        }
        group.at = now;
        if group.messages.len() >= DIFFERENT {
            return true;
        }
        group.messages.insert(event.message.clone());
        group.messages.len() >= DIFFERENT
    }

    fn may(&mut self, object: &Object, now: Timestamp) -> bool {
        let object = Object {
            field_path: String::new(),
            ..object.clone()
        };
        let allowance = self.allowances.get_or_insert_mut(object, || Allowance {
            left: BURST,
            at: now,
        });
        let passed = now.duration_since(allowance.at).as_secs_f64().max(0.0);
        allowance.at = now;
        allowance.left = (allowance.left + passed / REFILL).min(BURST);
        if allowance.left < 1.0 {
            return false;
        }
        allowance.left -= 1.0;
        true
    }
}

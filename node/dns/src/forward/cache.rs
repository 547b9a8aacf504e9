//! TTL cache of upstream DNS responses.

use std::num::NonZeroUsize;
use std::time::{Duration, Instant};

use hickory_server::proto::op::ResponseCode;
use hickory_server::proto::rr::{RData, Record};
use lru::LruCache;

use super::{Question, Reply};

/// How many answers are kept; CoreDNS has as many.
const CAPACITY: NonZeroUsize = NonZeroUsize::new(9984).expect("it is not zero");
/// How long at most, in seconds, as kubeadm configures CoreDNS.
const MAX_TTL: u32 = 30;

/// An LRU cache of upstream responses, which expire by TTL.
pub(super) struct Cache(LruCache<Question, Entry>);

struct Entry {
    reply: Reply,
    since: Instant,
    /// The TTL, in seconds.
    time: u32,
}

impl Default for Cache {
    fn default() -> Self {
        Self(LruCache::new(CAPACITY))
    }
}

impl Cache {
    /// The answer, with the time that is left of it.
    pub(super) fn get(&mut self, question: &Question) -> Option<Reply> {
        let entry = self.0.get(question)?;
        let age = entry.since.elapsed();
        if age >= Duration::from_secs(entry.time.into()) {
            self.0.pop(question);
            return None;
        }
        let age = u32::try_from(age.as_secs()).unwrap_or(u32::MAX);
        let mut reply = entry.reply.clone();
        for record in records(&mut reply) {
            record.ttl = record.ttl.saturating_sub(age);
        }
        Some(reply)
    }

    /// The numbers of responses with and without records.
    pub(super) fn counts(&self) -> [i64; 2] {
        let mut counts = [0; 2];
        for (_, entry) in &self.0 {
            counts[usize::from(entry.reply.answers.is_empty())] += 1;
        }
        counts
    }

    /// Keeps an answer if it says for how long.
    pub(super) fn put(&mut self, question: &Question, reply: &Reply) {
        let time = time(reply).min(MAX_TTL);
        if time > 0 {
            let since = Instant::now();
            let reply = reply.clone();
            self.0.put(question.clone(), Entry { reply, since, time });
        }
    }
}

/// For how many seconds an answer holds: the shortest time of its records, or what the zone says about names
/// that are not there (RFC 2308).
pub(super) fn time(reply: &Reply) -> u32 {
    match reply.code {
        ResponseCode::NoError if !reply.answers.is_empty() => reply
            .answers
            .iter()
            .map(|record| record.ttl)
            .min()
            .unwrap_or(0),
        ResponseCode::NoError | ResponseCode::NXDomain => {
            let negative = reply
                .authorities
                .iter()
                .find_map(|record| match &record.data {
                    RData::SOA(soa) => Some(record.ttl.min(soa.minimum)),
                    _ => None,
                });
            negative.unwrap_or(0)
        }
        _ => 0,
    }
}

fn records(reply: &mut Reply) -> impl Iterator<Item = &mut Record> {
    reply
        .answers
        .iter_mut()
        .chain(&mut reply.authorities)
        .chain(&mut reply.additionals)
}

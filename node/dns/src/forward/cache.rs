//! TTL cache of upstream DNS responses.

use std::num::NonZeroUsize;
use std::time::{Duration, Instant};

use hickory_server::proto::op::ResponseCode;
use hickory_server::proto::rr::{RData, Record};
use hickory_server::proto::serialize::binary::BinEncodable as _;
use lru::LruCache;

use super::{Question, Reply};

/// The most cached responses, as in CoreDNS.
const CAPACITY: NonZeroUsize = NonZeroUsize::new(9984).expect("it is not zero");
/// The memory of a cached response; a full cache takes 80 MiB at most.
const ENTRY_BYTES_MAX: usize = 8 << 10;
/// The longest TTL in seconds, as kubeadm configures CoreDNS.
const MAX_TTL: u32 = 30;

/// An LRU cache of upstream responses, which expire by TTL.
pub(super) struct Cache(LruCache<Question, Entry>);

struct Entry {
    reply: Reply,
    since: Instant,
    /// The TTL, in seconds.
    ttl: u32,
}

impl Default for Cache {
    fn default() -> Self {
        Self(LruCache::new(CAPACITY))
    }
}

impl Cache {
    /// The cached response, with its remaining TTL.
    pub(super) fn get(&mut self, question: &Question) -> Option<Reply> {
        let entry = self.0.get(question)?;
        let age = entry.since.elapsed();
        if age >= Duration::from_secs(entry.ttl.into()) {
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

    /// Caches a response if it has a TTL, and is not too large.
    pub(super) fn put(&mut self, question: &Question, reply: &Reply) {
        let ttl = ttl(reply).min(MAX_TTL);
        if ttl > 0 && bytes(reply) <= ENTRY_BYTES_MAX {
            let since = Instant::now();
            let reply = reply.clone();
            self.0.put(question.clone(), Entry { reply, since, ttl });
        }
    }
}

/// The TTL of a response in seconds: the shortest of its records, or the SOA's for a negative one (RFC 2308).
pub(super) fn ttl(reply: &Reply) -> u32 {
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

fn bytes(reply: &Reply) -> usize {
    let all = [&reply.answers, &reply.authorities, &reply.additionals];
    let size = |it: &Record| size_of::<Record>() + it.to_bytes().map_or(0, |it| it.len());
    all.into_iter().flatten().map(size).sum()
}

fn records(reply: &mut Reply) -> impl Iterator<Item = &mut Record> {
    reply
        .answers
        .iter_mut()
        .chain(&mut reply.authorities)
        .chain(&mut reply.additionals)
}

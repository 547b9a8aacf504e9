//! The gRPC proxy's cache of Range responses, used for serializable reads.
//!
//! An entry is kept until a write through this proxy may have changed it. As in etcd, other writes are not seen: a
//! serializable read may be stale. Only what was read without a token is kept, since the proxy cannot check permissions.

#[cfg(test)]
mod tests;

use std::num::NonZeroUsize;

use bytes::Bytes;
use lru::LruCache;
use prost::Message as _;
use proto::etcdserverpb as pb;
use tonic::Status;

/// The capacity of the cache, as in etcd.
const MAX_ENTRIES: NonZeroUsize = NonZeroUsize::new(2048).expect("not zero");
/// etcd has no such limit.
const MAX_BYTES: usize = 64 << 20;

/// An LRU cache of Range responses, keyed by request.
pub(super) struct Cache {
    entries: LruCache<Vec<u8>, Entry>,
    compacted: i64,
    /// The sum of the entries' bytes.
    bytes: usize,
}

struct Entry {
    key: Bytes,
    end: Bytes,
    /// Responses for a fixed revision never change.
    is_latest: bool,
    reply: pb::RangeResponse,
    bytes: usize,
}

impl Default for Cache {
    fn default() -> Self {
        Self {
            entries: LruCache::new(MAX_ENTRIES),
            compacted: -1,
            bytes: 0,
        }
    }
}

impl Cache {
    /// Returns the cached response to a serializable read.
    ///
    /// # Errors
    /// The revision is known to be compacted.
    pub(super) fn get(
        &mut self,
        request: &pb::RangeRequest,
    ) -> Result<Option<pb::RangeResponse>, Status> {
        let name = name(request);
        if request.revision > 0 && request.revision < self.compacted {
            self.remove(&name);
            return Err(Status::out_of_range(
                "etcdserver: mvcc: required revision has been compacted",
            ));
        }
        Ok(self.entries.get(&name).map(|entry| entry.reply.clone()))
    }

    /// Caches the response to a request.
    pub(super) fn add(&mut self, request: &pb::RangeRequest, reply: &pb::RangeResponse) {
        if request.revision <= self.compacted {
            return;
        }
        let entry = Entry {
            key: request.key.clone(),
            end: request.range_end.clone(),
            is_latest: request.revision == 0,
            reply: reply.clone(),
            bytes: 2 * request.encoded_len() + reply.encoded_len() + size_of_val(&*reply.kvs),
        };
        self.bytes += entry.bytes;
        let mut displaced = self.entries.push(name(request), entry);
        loop {
            self.bytes -= displaced.map_or(0, |it| it.1.bytes);
            if self.bytes <= MAX_BYTES {
                return;
            }
            displaced = self.entries.pop_lru();
        }
    }

    fn remove(&mut self, name: &[u8]) {
        self.bytes -= self.entries.pop(name).map_or(0, |it| it.bytes);
    }

    /// Evicts the responses that a write to the range may have changed.
    pub(super) fn invalidate(&mut self, key: &[u8], end: &[u8]) {
        let changed = self
            .entries
            .iter()
            .filter(|(_, entry)| entry.is_latest && overlap((&entry.key, &entry.end), (key, end)));
        let changed: Vec<Vec<u8>> = changed.map(|(name, _)| name.clone()).collect();
        for name in changed {
            self.remove(&name);
        }
    }

    /// Invalidates the ranges that a transaction wrote, and caches its reads if they are public.
    pub(super) fn record_txn(
        &mut self,
        requests: &[pb::RequestOp],
        replies: &[pb::ResponseOp],
        is_public: bool,
    ) {
        use pb::{request_op::Request, response_op::Response};
        for (request, reply) in requests.iter().zip(replies) {
            match (&request.request, &reply.response) {
                (Some(Request::RequestPut(put)), _) => self.invalidate(&put.key, &[]),
                (Some(Request::RequestDeleteRange(delete)), _) => {
                    self.invalidate(&delete.key, &delete.range_end);
                }
                (Some(Request::RequestRange(read)), Some(Response::ResponseRange(reply)))
                    if is_public =>
                {
                    self.add(read, reply);
                }
                (Some(Request::RequestTxn(inner)), Some(Response::ResponseTxn(reply))) => {
                    let taken = match reply.succeeded {
                        true => &inner.success,
                        false => &inner.failure,
                    };
                    self.record_txn(taken, &reply.responses, is_public);
                }
                _ => {}
            }
        }
    }

    /// Records that the history up to `revision` is compacted.
    pub(super) fn compact(&mut self, revision: i64) {
        self.compacted = self.compacted.max(revision);
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }
}

/// The cache key of a request: responses to linearizable reads also serve serializable ones.
fn name(request: &pb::RangeRequest) -> Vec<u8> {
    let mut request = request.clone();
    request.serializable = true;
    request.encode_to_vec()
}

/// Whether two ranges intersect. An empty end means a single key, a zero byte an open end.
fn overlap(one: (&[u8], &[u8]), other: (&[u8], &[u8])) -> bool {
    let begins_before_end_of = |key: &[u8], range: (&[u8], &[u8])| match range {
        (only, []) => key <= only,
        (_, [0]) => true,
        (_, end) => key < end,
    };
    begins_before_end_of(one.0, other) && begins_before_end_of(other.0, one)
}

//! A reference model that shares no code with the store: every version of every key in one map. The checkers compare
//! the members' responses with the model's.

use std::collections::BTreeMap;

use bytes::Bytes;
use proto::etcdserverpb as pb;
use proto::etcdserverpb::compare::{CompareResult, CompareTarget, TargetUnion};
use proto::etcdserverpb::request_op::Request as OpRequest;
use proto::etcdserverpb::response_op::Response;
use proto::mvccpb::event::EventType;
use proto::mvccpb::{Event, KeyValue};
use store::apply::Reply;
use store::command::Command;

use crate::history::Rejection;

/// The reference model of the store.
#[derive(Clone, Debug)]
pub(crate) struct Model {
    /// The newest revision.
    pub(crate) revision: i64,
    /// The last compaction, -1 before the first.
    pub(crate) compacted: i64,
    /// Each key's versions with their revisions; `None` is a tombstone.
    keys: BTreeMap<Bytes, Vec<(i64, Option<KeyValue>)>>,
    /// Seconds granted, by lease.
    leases: BTreeMap<i64, i64>,
    /// Events of the command being applied.
    events: Vec<Event>,
}

impl Default for Model {
    fn default() -> Self {
        Self {
            revision: 1,
            compacted: -1,
            keys: BTreeMap::new(),
            leases: BTreeMap::new(),
            events: Vec::new(),
        }
    }
}

/// The expected effects of a command.
#[derive(Debug)]
pub(crate) struct Expected {
    /// The result.
    pub(crate) outcome: Result<Reply, Rejection>,
    /// The events, without `prev_kv`.
    pub(crate) events: Vec<Event>,
    /// Leases that are gone.
    pub(crate) gone: Vec<i64>,
}

impl Model {
    /// Applies a command that committed in `term`.
    pub(crate) fn apply(&mut self, command: &Command, term: u64) -> Expected {
        let mut gone = Vec::new();
        let outcome = match command {
            Command::Put(request) => self.put(request).map(Reply::Put),
            Command::DeleteRange(request) => Ok(Reply::DeleteRange(self.delete(request))),
            Command::Txn(request) => self.txn(request).map(Reply::Txn),
            Command::Compact(request) => self.compact(request).map(Reply::Compact),
            Command::LeaseGrant(request) => self.grant(request).map(Reply::LeaseGrant),
            Command::LeaseRevoke(request) => self.revoke(request.id).map(|header| {
                gone.push(request.id);
                Reply::LeaseRevoke(pb::LeaseRevokeResponse { header })
            }),
            Command::LeaseExpire(request) if request.term == term => {
                self.revoke(request.id).map(|_| {
                    gone.push(request.id);
                    Reply::Done
                })
            }
            Command::LeaseExpire(_) => Ok(Reply::Fenced),
            Command::LeaseCheckpoint(request) if request.term != term => Ok(Reply::Fenced),
            _ => Ok(Reply::Done),
        };
        Expected {
            outcome,
            events: std::mem::take(&mut self.events),
            gone,
        }
    }

    /// Whether there is such a lease.
    pub(crate) fn has_lease(&self, id: i64) -> bool {
        self.leases.contains_key(&id)
    }

    /// The pair of a key at a revision.
    pub(crate) fn at(&self, key: &[u8], revision: i64) -> Option<&KeyValue> {
        let states = self.keys.get(key)?;
        let later = states.partition_point(|(made, _)| *made <= revision);
        states.get(later.checked_sub(1)?)?.1.as_ref()
    }

    /// Keys that have a lease which is gone.
    pub(crate) fn orphans(&self) -> Vec<Bytes> {
        let now = self.keys.keys().filter(|key| {
            self.at(key, self.revision)
                .is_some_and(|kv| kv.lease != 0 && !self.leases.contains_key(&kv.lease))
        });
        now.cloned().collect()
    }

    /// A range as of revision `newest`, when the last compaction was at `compacted`.
    pub(crate) fn range(
        &self,
        request: &pb::RangeRequest,
        newest: i64,
        compacted: i64,
    ) -> Result<pb::RangeResponse, Rejection> {
        let revision = match request.revision {
            wanted if wanted > newest => return Err(Rejection::Future),
            wanted if wanted > 0 && wanted < compacted => return Err(Rejection::Compacted),
            wanted if wanted > 0 => wanted,
            _ => newest,
        };
        let found: Vec<&KeyValue> = self
            .keys_in(&request.key, &request.range_end)
            .filter_map(|key| self.at(key, revision))
            .collect();
        let count = found.len() as i64;
        let limit = match request.limit {
            limit if limit > 0 => limit,
            _ => count,
        };
        let mut kvs = Vec::new();
        if !request.count_only {
            kvs.extend(found.into_iter().take(limit as usize).cloned());
        }
        Ok(pb::RangeResponse {
            header: header(newest),
            more: !request.count_only && count > limit,
            kvs,
            count,
        })
    }

    /// A transaction of ranges only, as of revision `newest`.
    pub(crate) fn read(&self, request: &pb::TxnRequest, newest: i64) -> pb::TxnResponse {
        let succeeded = request
            .compare
            .iter()
            .all(|compare| self.holds(compare, newest));
        let branch = match succeeded {
            true => &request.success,
            false => &request.failure,
        };
        let ranges = branch.iter().filter_map(|op| match &op.request {
            Some(OpRequest::RequestRange(range)) => self.range(range, newest, -1).ok(),
            _ => None,
        });
        pb::TxnResponse {
            header: header(newest),
            succeeded,
            responses: ranges
                .map(|range| response(Response::ResponseRange(range)))
                .collect(),
        }
    }

    fn keys_in<'a>(&'a self, key: &'a Bytes, end: &'a Bytes) -> impl Iterator<Item = &'a Bytes> {
        self.keys.keys().filter(move |other| match end.as_ref() {
            b"" => *other == key,
            b"\0" => *other >= key,
            end => *other >= key && other.as_ref() < end,
        })
    }

    /// The revision of this command's writes. The first write increments it.
    fn advance(&mut self) -> i64 {
        if self.events.is_empty() {
            self.revision += 1;
        }
        self.revision
    }

    fn put(&mut self, request: &pb::PutRequest) -> Result<pb::PutResponse, Rejection> {
        if request.lease != 0 && !self.has_lease(request.lease) {
            return Err(Rejection::LeaseNotFound);
        }
        let mut result = self.write(request);
        result.header = header(self.revision);
        Ok(result)
    }

    fn write(&mut self, request: &pb::PutRequest) -> pb::PutResponse {
        let before = self.at(&request.key, self.revision).cloned();
        let revision = self.advance();
        let kv = KeyValue {
            key: request.key.clone(),
            create_revision: before.as_ref().map_or(revision, |kv| kv.create_revision),
            mod_revision: revision,
            version: before.as_ref().map_or(1, |kv| kv.version + 1),
            value: request.value.clone(),
            lease: request.lease,
        };
        self.set(&request.key, Some(kv.clone()));
        self.events.push(Event {
            r#type: EventType::Put as i32,
            kv: Some(kv),
            prev_kv: None,
        });
        pb::PutResponse {
            header: None,
            prev_kv: before.filter(|_| request.prev_kv),
        }
    }

    fn set(&mut self, key: &Bytes, state: Option<KeyValue>) {
        let states = self.keys.entry(key.clone()).or_default();
        states.retain(|(made, _)| *made != self.revision);
        states.push((self.revision, state));
    }

    fn remove(&mut self, key: &Bytes) {
        let revision = self.advance();
        self.set(key, None);
        self.events.push(Event {
            r#type: EventType::Delete as i32,
            kv: Some(KeyValue {
                key: key.clone(),
                mod_revision: revision,
                ..Default::default()
            }),
            prev_kv: None,
        });
    }

    fn erase(&mut self, request: &pb::DeleteRangeRequest) -> pb::DeleteRangeResponse {
        let now = self.revision;
        let found: Vec<KeyValue> = self
            .keys_in(&request.key, &request.range_end)
            .filter_map(|key| self.at(key, now).cloned())
            .collect();
        for kv in &found {
            self.remove(&kv.key);
        }
        pb::DeleteRangeResponse {
            header: None,
            deleted: found.len() as i64,
            prev_kvs: match request.prev_kv {
                true => found,
                false => Vec::new(),
            },
        }
    }

    fn delete(&mut self, request: &pb::DeleteRangeRequest) -> pb::DeleteRangeResponse {
        let mut result = self.erase(request);
        result.header = header(self.revision);
        result
    }

    fn txn(&mut self, request: &pb::TxnRequest) -> Result<pb::TxnResponse, Rejection> {
        let begin = self.revision;
        let succeeded = request
            .compare
            .iter()
            .all(|compare| self.holds(compare, begin));
        let branch = match succeeded {
            true => &request.success,
            false => &request.failure,
        };
        for op in branch {
            if let Some(OpRequest::RequestPut(put)) = &op.request
                && put.lease != 0
                && !self.has_lease(put.lease)
            {
                return Err(Rejection::LeaseNotFound);
            }
        }
        let mut responses = Vec::new();
        for op in branch {
            responses.extend(match &op.request {
                Some(OpRequest::RequestPut(put)) => {
                    let mut result = self.write(put);
                    result.header = header(self.revision);
                    Some(response(Response::ResponsePut(result)))
                }
                Some(OpRequest::RequestDeleteRange(delete)) => {
                    let result = self.delete(delete);
                    Some(response(Response::ResponseDeleteRange(result)))
                }
                Some(OpRequest::RequestRange(range)) => {
                    let newest = self.revision;
                    let result = self.range(range, newest, self.compacted)?;
                    Some(response(Response::ResponseRange(result)))
                }
                // None of the clients nests transactions.
                _ => None,
            });
        }
        Ok(pb::TxnResponse {
            header: header(self.revision),
            succeeded,
            responses,
        })
    }

    fn holds(&self, compare: &pb::Compare, revision: i64) -> bool {
        let kv = self.at(&compare.key, revision);
        let none = KeyValue::default();
        let number = |found: i64, wanted: Option<i64>| found.cmp(&wanted.unwrap_or(0));
        let some = kv.unwrap_or(&none);
        let order = match (compare.target(), &compare.target_union) {
            (CompareTarget::Value, Some(TargetUnion::Value(value))) => match kv {
                None => return false,
                Some(kv) => kv.value.cmp(value),
            },
            (CompareTarget::Version, Some(TargetUnion::Version(n))) => {
                number(some.version, Some(*n))
            }
            (CompareTarget::Create, Some(TargetUnion::CreateRevision(n))) => {
                number(some.create_revision, Some(*n))
            }
            (CompareTarget::Mod, Some(TargetUnion::ModRevision(n))) => {
                number(some.mod_revision, Some(*n))
            }
            (CompareTarget::Lease, Some(TargetUnion::Lease(n))) => number(some.lease, Some(*n)),
            _ => number(0, None),
        };
        match compare.result() {
            CompareResult::Equal => order.is_eq(),
            CompareResult::NotEqual => order.is_ne(),
            CompareResult::Greater => order.is_gt(),
            CompareResult::Less => order.is_lt(),
        }
    }

    fn compact(
        &mut self,
        request: &pb::CompactionRequest,
    ) -> Result<pb::CompactionResponse, Rejection> {
        if request.revision <= self.compacted {
            return Err(Rejection::Compacted);
        }
        if request.revision > self.revision {
            return Err(Rejection::Future);
        }
        self.compacted = request.revision;
        Ok(pb::CompactionResponse {
            header: header(self.revision),
        })
    }

    fn grant(
        &mut self,
        request: &pb::LeaseGrantRequest,
    ) -> Result<pb::LeaseGrantResponse, Rejection> {
        if self.has_lease(request.id) {
            return Err(Rejection::LeaseExists);
        }
        self.leases.insert(request.id, request.ttl);
        Ok(pb::LeaseGrantResponse {
            header: header(self.revision),
            id: request.id,
            ttl: request.ttl,
            error: String::new(),
        })
    }

    fn revoke(&mut self, id: i64) -> Result<Option<pb::ResponseHeader>, Rejection> {
        self.leases.remove(&id).ok_or(Rejection::LeaseNotFound)?;
        let now = self.revision;
        let attached: Vec<Bytes> = self
            .keys
            .keys()
            .filter(|key| self.at(key, now).is_some_and(|kv| kv.lease == id))
            .cloned()
            .collect();
        for key in &attached {
            self.remove(key);
        }
        Ok(header(self.revision))
    }
}

fn header(revision: i64) -> Option<pb::ResponseHeader> {
    Some(pb::ResponseHeader {
        revision,
        ..Default::default()
    })
}

fn response(response: Response) -> pb::ResponseOp {
    pb::ResponseOp {
        response: Some(response),
    }
}

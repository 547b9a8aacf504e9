//! Transactions with compares of every kind and branches within branches.
//!
//! Only edge-case transactions have operations that overlap illegally within a branch.

use bytes::Bytes;
use proto::etcdserverpb::compare::TargetUnion;
use proto::etcdserverpb::request_op::Request;
use proto::etcdserverpb::response_op::Response;
use proto::etcdserverpb::{
    Compare, DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, TxnRequest, TxnResponse,
};
use rand::Rng;

use super::Generator;

/// What the branch so far puts and deletes.
#[derive(Clone, Debug, Default)]
struct Used {
    puts: Vec<Bytes>,
    deletes: Vec<(Bytes, Bytes)>,
}

/// Whether `key` lies in the range.
fn covers((from, end): &(Bytes, Bytes), key: &Bytes) -> bool {
    match &end[..] {
        [] => key == from,
        [0] => key >= from,
        end => key >= from && &key[..] < end,
    }
}

/// Whether a delete in the transaction ends in a zero byte, which etcd's overlap check treats as an empty range.
fn has_unchecked_delete(request: &TxnRequest) -> bool {
    let mut ops = request.success.iter().chain(&request.failure);
    ops.any(|op| match &op.request {
        Some(Request::RequestDeleteRange(delete)) => delete.range_end == b"\0"[..],
        Some(Request::RequestTxn(inner)) => has_unchecked_delete(inner),
        _ => false,
    })
}

/// Clears `ignore_value` and `ignore_lease`. After an undetected overlapping delete, they crash etcd 3.7.1, also at
/// each later start.
fn clear_ignore_flags(request: &mut TxnRequest) {
    for op in request.success.iter_mut().chain(&mut request.failure) {
        match &mut op.request {
            Some(Request::RequestPut(put)) => {
                put.ignore_value = false;
                put.ignore_lease = false;
            }
            Some(Request::RequestTxn(inner)) => clear_ignore_flags(inner),
            _ => {}
        }
    }
}

/// Whether the executed branches put a key after deleting it, which is possible only if etcd's overlap check missed the
/// delete.
pub(super) fn put_what_it_deleted(request: &TxnRequest, reply: &TxnResponse) -> bool {
    fn walk(request: &TxnRequest, reply: &TxnResponse, gone: &mut Vec<(Bytes, Bytes)>) -> bool {
        let ops = if reply.succeeded {
            &request.success
        } else {
            &request.failure
        };
        let replies = reply.responses.iter().map(|op| op.response.as_ref());
        ops.iter()
            .zip(replies)
            .any(|(op, reply)| match (&op.request, reply) {
                (
                    Some(Request::RequestDeleteRange(delete)),
                    Some(Response::ResponseDeleteRange(reply)),
                ) => {
                    if reply.deleted > 0 {
                        gone.push((delete.key.clone(), delete.range_end.clone()));
                    }
                    false
                }
                (Some(Request::RequestPut(put)), _) => {
                    gone.iter().any(|range| covers(range, &put.key))
                }
                (Some(Request::RequestTxn(inner)), Some(Response::ResponseTxn(reply))) => {
                    walk(inner, reply, gone)
                }
                _ => false,
            })
    }
    walk(request, reply, &mut Vec::new())
}

impl Generator {
    /// A transaction with at most `depth` levels.
    pub(super) fn txn(&mut self, depth: usize) -> TxnRequest {
        let edge_case = self.edge_case();
        if edge_case && self.rng.random_bool(0.06) {
            return self.too_many();
        }
        let mut request = self.level(depth, edge_case, &mut Used::default(), &mut Used::default());
        if has_unchecked_delete(&request) {
            clear_ignore_flags(&mut request);
        }
        request
    }

    fn level(
        &mut self,
        depth: usize,
        edge_case: bool,
        success: &mut Used,
        failure: &mut Used,
    ) -> TxnRequest {
        let compares = self.rng.random_range(0..4);
        TxnRequest {
            compare: (0..compares).map(|_| self.compare(edge_case)).collect(),
            success: self.branch(depth, edge_case, success),
            failure: self.branch(depth, edge_case, failure),
        }
    }

    fn branch(&mut self, depth: usize, edge_case: bool, used: &mut Used) -> Vec<RequestOp> {
        let length = self.rng.random_range(0..5);
        let ops = (0..length).map(|_| self.op(depth, edge_case, used));
        ops.collect()
    }

    fn op(&mut self, depth: usize, edge_case: bool, used: &mut Used) -> RequestOp {
        if edge_case && self.rng.random_bool(0.05) {
            return RequestOp { request: None };
        }
        let request = match self.rng.random_range(0..10) {
            0..4 => self.txn_put(edge_case, used),
            4..7 => Request::RequestRange(self.txn_range(edge_case)),
            7..9 => self.txn_delete(edge_case, used),
            _ if depth > 1 => {
                // Both branches of an inner transaction may touch one key, but neither may touch
                // one that the outer branch touches before or after.
                let (mut success, mut failure) = (used.clone(), used.clone());
                let inner = self.level(depth - 1, edge_case, &mut success, &mut failure);
                for branch in [success, failure] {
                    used.puts.extend(branch.puts);
                    used.deletes.extend(branch.deletes);
                }
                Request::RequestTxn(inner)
            }
            _ => Request::RequestRange(self.txn_range(edge_case)),
        };
        RequestOp {
            request: Some(request),
        }
    }

    fn txn_range(&mut self, edge_case: bool) -> RangeRequest {
        let mut request = self.range();
        if !edge_case {
            // A failing read would fail the whole transaction.
            request.revision = if request.revision > self.model.compacted {
                request.revision.min(self.model.revision)
            } else {
                0
            };
            request.sort_order = request.sort_order.clamp(0, 2);
            request.sort_target = request.sort_target.clamp(0, 4);
            if request.key.is_empty() {
                request.key = self.key();
            }
        }
        request
    }

    fn txn_put(&mut self, edge_case: bool, used: &mut Used) -> Request {
        let mut request = self.put();
        if edge_case {
            return Request::RequestPut(request);
        }
        let key = self.key();
        let taken =
            used.puts.contains(&key) || used.deletes.iter().any(|range| covers(range, &key));
        if taken {
            return Request::RequestRange(self.txn_range(false));
        }
        used.puts.push(key.clone());
        request = PutRequest {
            key,
            value: if request.value.len() > 100_000 {
                Bytes::new()
            } else {
                request.value
            },
            lease: if self.rng.random_bool(0.3) {
                self.lease_to_attach()
            } else {
                0
            },
            prev_kv: request.prev_kv,
            ..PutRequest::default()
        };
        Request::RequestPut(request)
    }

    fn txn_delete(&mut self, edge_case: bool, used: &mut Used) -> Request {
        let mut request = self.delete();
        if edge_case {
            return Request::RequestDeleteRange(request);
        }
        if request.key.is_empty() {
            request.key = self.key();
        }
        let range = (request.key.clone(), request.range_end.clone());
        if used.puts.iter().any(|key| covers(&range, key)) {
            let key = request.key;
            return Request::RequestRange(RangeRequest {
                key,
                ..RangeRequest::default()
            });
        }
        used.deletes.push(range);
        let DeleteRangeRequest {
            key,
            range_end,
            prev_kv,
        } = request;
        Request::RequestDeleteRange(DeleteRangeRequest {
            key,
            range_end,
            prev_kv,
        })
    }

    fn compare(&mut self, edge_case: bool) -> Compare {
        let target = self.choice(5, edge_case);
        let key = if edge_case && self.rng.random_bool(0.1) {
            Bytes::new()
        } else {
            self.key()
        };
        let number = if self.rng.random_bool(0.5) {
            self.rng.random_range(0..4)
        } else {
            self.rng.random_range(0..=self.model.revision)
        };
        let number = if edge_case {
            self.edge_number()
        } else {
            number
        };
        // Edge case: a value that belongs to another target.
        let union = if edge_case && self.rng.random_bool(0.3) {
            self.rng.random_range(0..6)
        } else {
            target
        };
        let target_union = match union {
            0 => Some(TargetUnion::Version(number)),
            1 => Some(TargetUnion::CreateRevision(number)),
            2 => Some(TargetUnion::ModRevision(number)),
            3 => Some(TargetUnion::Value(self.value())),
            // The order of ids that servers picked differs.
            4 => Some(TargetUnion::Lease(self.rng.random_range(-4..8))),
            _ => None,
        };
        let mut compare = Compare {
            result: self.choice(4, edge_case),
            target,
            key,
            target_union,
            range_end: Bytes::new(),
        };
        if self.rng.random_bool(0.15) {
            (compare.key, compare.range_end) = if edge_case {
                self.edge_range()
            } else {
                self.key_range()
            };
        }
        compare
    }

    /// Puts many keys under one prefix, for large ranges. Sometimes the values are large enough to split a RangeStream.
    pub(super) fn many_puts(&mut self) -> TxnRequest {
        let count = self.rng.random_range(10..60);
        let size = if self.rng.random_bool(0.2) { 20_000 } else { 3 };
        let value = self.rng.random_range(b'a'..b'd');
        let put = |n: i32| RequestOp {
            request: Some(Request::RequestPut(PutRequest {
                key: Bytes::from(format!("b/{n:02}")),
                value: Bytes::from(vec![value; size]),
                ..PutRequest::default()
            })),
        };
        TxnRequest {
            success: (0..count).map(put).collect(),
            ..TxnRequest::default()
        }
    }

    /// 128 operations or more, at this level or nested.
    fn too_many(&mut self) -> TxnRequest {
        let length = self.rng.random_range(126..131);
        let get = RequestOp {
            request: Some(Request::RequestRange(RangeRequest {
                key: self.key(),
                ..RangeRequest::default()
            })),
        };
        let mut request = TxnRequest::default();
        match self.rng.random_range(0..4) {
            0 => request.success = vec![get; length],
            1 => request.failure = vec![get; length],
            2 => request.compare = (0..length).map(|_| self.compare(false)).collect(),
            _ => {
                let inner = TxnRequest {
                    success: vec![get.clone(); length - 64],
                    ..TxnRequest::default()
                };
                request.success = vec![get; 63];
                request.success.push(RequestOp {
                    request: Some(Request::RequestTxn(inner)),
                });
            }
        }
        request
    }
}

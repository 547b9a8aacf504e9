//! The clients' requests and responses.

use proto::etcdserverpb as pb;
use store::apply::Reply;

use crate::timeline::Time;

/// A client request.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Request {
    /// KV.Put.
    Put(pb::PutRequest),
    /// KV.DeleteRange.
    Delete(pb::DeleteRangeRequest),
    /// KV.Txn. A read-only one bypasses the log.
    Txn(pb::TxnRequest),
    /// KV.Range.
    Range(pb::RangeRequest),
    /// KV.Compact.
    Compact(pb::CompactionRequest),
    /// Lease.LeaseGrant.
    Grant(pb::LeaseGrantRequest),
    /// Lease.LeaseRevoke.
    Revoke(pb::LeaseRevokeRequest),
    /// Lease.LeaseKeepAlive, once.
    KeepAlive(i64),
}

/// Why a request had no effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rejection {
    /// The revision is compacted.
    Compacted,
    /// The revision is in the future.
    Future,
    /// No such lease.
    LeaseNotFound,
    /// The lease's id is taken.
    LeaseExists,
    /// Any other error, which no simulated request should cause.
    Other,
}

impl From<&store::apply::Error> for Rejection {
    fn from(error: &store::apply::Error) -> Self {
        use store::apply::Error;
        use store::{lease, mvcc};
        match error {
            Error::Mvcc(mvcc::Error::Compacted) => Self::Compacted,
            Error::Mvcc(mvcc::Error::Future) => Self::Future,
            Error::Lease(lease::Error::NotFound) => Self::LeaseNotFound,
            Error::Lease(lease::Error::Exists) => Self::LeaseExists,
            _ => Self::Other,
        }
    }
}

/// The response to a request.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Response {
    /// It went through the log.
    Ordered(Result<Reply, Rejection>),
    /// Read at the revision in the header.
    Range(Result<pb::RangeResponse, Rejection>),
    /// A transaction of ranges only, read at the revision in the header.
    Read(Result<pb::TxnResponse, Rejection>),
    /// The lease's TTL in seconds, counted from the request; 0 if it does not exist.
    Renewed(i64),
    /// It had no effect and never will.
    Refused,
    /// It may have had an effect, or may have it yet.
    Unknown,
}

/// One request and its response.
#[derive(Clone, Debug)]
pub(crate) struct Op {
    /// Its number, which is also its id in the log.
    pub(crate) id: u64,
    /// The client that sent it.
    pub(crate) client: usize,
    /// The request.
    pub(crate) request: Request,
    /// When it was sent.
    pub(crate) called: Time,
    /// The response and its arrival time.
    pub(crate) returned: Option<(Time, Response)>,
}

/// All operations, in call order.
#[derive(Clone, Debug, Default)]
pub(crate) struct History {
    /// An operation's ID is its index plus one.
    pub(crate) ops: Vec<Op>,
}

impl History {
    /// Records a call and returns its ID.
    pub(crate) fn call(&mut self, client: usize, request: Request, now: Time) -> u64 {
        let id = self.ops.len() as u64 + 1;
        self.ops.push(Op {
            id,
            client,
            request,
            called: now,
            returned: None,
        });
        id
    }

    /// The op of that id.
    pub(crate) fn get(&self, id: u64) -> Option<&Op> {
        self.ops.get((id as usize).checked_sub(1)?)
    }

    /// Records a response. Returns false if there already is one.
    pub(crate) fn respond(&mut self, id: u64, response: Response, now: Time) -> bool {
        let Some(op) = (id as usize)
            .checked_sub(1)
            .and_then(|at| self.ops.get_mut(at))
        else {
            return false;
        };
        if op.returned.is_some() {
            return false;
        }
        op.returned = Some((now, response));
        true
    }
}

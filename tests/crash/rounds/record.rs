//! The writers' requests and their outcomes.

use super::value::Op;

/// A request that changes the store.
#[derive(Debug, Clone)]
pub(crate) enum Mutation {
    /// Puts of one write and deletions, in this order, in one revision.
    Write {
        op: Op,
        puts: Vec<String>,
        deletes: Vec<String>,
    },
    /// Grants a lease.
    Grant(i64),
    /// Revokes a lease, which deletes its keys.
    Revoke(i64),
    /// Compacts at a revision.
    Compact(i64),
}

/// The outcome of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// Acknowledged; the revision in the reply.
    Done(i64),
    /// Unknown: the server died before it responded.
    InDoubt,
}

/// One request.
#[derive(Debug, Clone)]
pub(crate) struct Record {
    pub(crate) wanted: Mutation,
    pub(crate) outcome: Outcome,
}

/// A hash sampled from the running server.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Sample {
    pub(crate) revision: i64,
    pub(crate) compacted: i64,
    pub(crate) hash: u32,
}

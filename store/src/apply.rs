//! Applies committed Raft entries to the state machine: `apply(state, command) -> effects`.
//!
//! The same commands in the same order must give the same state on every member, so applying a command never reads a
//! clock or draws a random number, and reads only values from disk. Side effects (watch events, lease deadlines) are
//! returned as [`Effects`].

mod alarm;
mod auth;
mod checkpoint;
mod guard;
mod kv;
mod lease;
pub mod machine;
mod member;
mod metrics;
pub mod permit;
mod retry;
mod state;
mod stats;
mod txn;
mod values;
mod version;
pub mod worker;

pub use alarm::Alarms;
pub use checkpoint::{AlarmMeta, AuthMeta, Identity, LeaseMeta, META_KEY, Meta, MetaError};
pub use member::leave_joint;
pub use state::{Shared, State};
pub use stats::{ApplyStats, Kind as CommandKind};
pub use txn::{execute_readonly, is_readonly, is_serializable};

use proto::etcdserverpb as pb;
use proto::mvccpb;

use crate::auth::Caller;
use crate::command::Command;
use crate::{mvcc, v2};

#[allow(deprecated, reason = "alias of a released name")]
pub use crate::deprecated::in_apply::*;

/// The response to a command; its header holds at most the revision.
#[derive(Clone, Debug, PartialEq)]
pub enum Reply {
    /// Response to a Put.
    Put(pb::PutResponse),
    /// Response to a DeleteRange.
    DeleteRange(pb::DeleteRangeResponse),
    /// Response to a Txn.
    Txn(pb::TxnResponse),
    /// Response to a Compact.
    Compact(pb::CompactionResponse),
    /// Response to a LeaseGrant.
    LeaseGrant(pb::LeaseGrantResponse),
    /// Response to a LeaseRevoke.
    LeaseRevoke(pb::LeaseRevokeResponse),
    /// To an alarm raised or cleared.
    Alarm(pb::AlarmResponse),
    /// To a change of the membership: the members after it.
    Members(Vec<pb::Member>),
    /// Response to an auth change: the store's revision.
    Auth(i64),
    /// Response to a successful authentication: the store's revision, and a token.
    Token(i64, String),
    /// Response to a v2 write: the resulting event.
    V2(Box<v2::Event>),
    /// Response to a command that returns no data.
    Done,
    /// The command came from a leader that was replaced before it was applied, and had no effect.
    Fenced,
}

/// Why a command changed nothing.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A revision that is gone or not there yet, or a value that cannot be read.
    #[error(transparent)]
    Mvcc(#[from] mvcc::Error),
    /// A lease operation failed.
    #[error(transparent)]
    Lease(#[from] crate::lease::Error),
    /// A membership change was rejected.
    #[error(transparent)]
    Cluster(#[from] crate::cluster::Error),
    /// An authentication or authorization error.
    #[error(transparent)]
    Auth(#[from] crate::auth::Error),
    /// An error of the v2 store.
    #[error(transparent)]
    V2(#[from] v2::Error),
    /// `ignore_value` or `ignore_lease` on a key that does not exist.
    #[error("key not found")]
    KeyNotFound,
    /// The NOSPACE alarm is on.
    #[error("database space exceeded")]
    NoSpace,
    /// The CORRUPT alarm is on.
    #[error("corrupt cluster")]
    Corrupt,
}

/// What came of a command.
pub type Outcome = Result<Reply, Error>;

/// What else has to happen after a command, in order.
#[derive(Debug, PartialEq)]
pub enum Effect {
    /// Publish all events of one revision to watchers.
    Events(i64, Vec<mvccpb::Event>),
    /// A lease begins with so many seconds.
    LeaseGranted(crate::lease::Which, i64),
    /// A lease is gone.
    LeaseGone(i64),
    /// The history before `revision` may be removed for good.
    Compacted {
        /// The previous compact revision.
        previous: i64,
        /// The new compact revision.
        revision: i64,
    },
    /// The membership changed. These changes are passed to Raft at once; the list is empty when only URLs changed. The
    /// peer transport reads the members from the state.
    Membership(Vec<crate::raft::Change>),
    /// Tokens begin or end.
    Auth(crate::auth::Notice),
}

/// Effects of a batch of commands.
pub type Effects = Vec<Effect>;

/// The log entry that is being applied, and its caller.
#[derive(Clone, Copy, Debug)]
pub struct EntryContext<'a> {
    /// Raft index of the entry.
    pub index: u64,
    /// Raft term of the entry.
    pub term: u64,
    /// The entry's bytes and where the WAL keeps them, when values may be read from there.
    pub entry: &'a bytes::Bytes,
    /// Position of `entry` in the WAL, if values may be read from there.
    pub position: Option<crate::wal::Position>,
    /// The user who made the request.
    pub caller: &'a Caller,
}

/// Applies one command.
pub fn apply(
    state: &mut State,
    place: EntryContext<'_>,
    command: Command,
    effects: &mut Effects,
) -> Outcome {
    guard::check(state, &command)?;
    permit::check(state, place.caller, &command)?;
    match command {
        Command::Put(request) => kv::put(state, place, &request, effects).map(Reply::Put),
        Command::DeleteRange(request) => {
            kv::delete_range(state, &request, effects).map(Reply::DeleteRange)
        }
        Command::Txn(request) => txn::apply(state, place, &request, effects).map(Reply::Txn),
        Command::Compact(request) => kv::compact(state, &request, effects).map(Reply::Compact),
        Command::LeaseGrant(request) => {
            lease::grant(state, place.index, &request, effects).map(Reply::LeaseGrant)
        }
        Command::LeaseRevoke(request) => {
            lease::revoke(state, request.id, effects).map(Reply::LeaseRevoke)
        }
        Command::LeaseExpire(request) => lease::expire(state, place.term, &request, effects),
        Command::LeaseCheckpoint(request) => Ok(lease::checkpoint(state, place.term, &request)),
        Command::Alarm(request) => Ok(Reply::Alarm(state.alarms.apply(&request))),
        Command::Publish(member) => {
            state
                .members
                .publish(member.id, member.name, member.client_ur_ls);
            Ok(Reply::Done)
        }
        Command::Membership(command) => {
            member::change(state, &command, effects).map(Reply::Members)
        }
        Command::Auth(request) => auth::change(state, place, &request, effects),
        Command::Version(change) => {
            version::change(&mut state.versions, &change);
            Ok(Reply::Done)
        }
        Command::V2(request) => {
            let event = state.v2.execute(&request)?;
            Ok(event.map_or(Reply::Done, |event| Reply::V2(Box::new(event))))
        }
    }
}

/// A header with a revision; who sends it fills in the rest.
fn header(revision: i64) -> Option<pb::ResponseHeader> {
    Some(pb::ResponseHeader {
        revision,
        ..Default::default()
    })
}

#[cfg(test)]
mod tests;

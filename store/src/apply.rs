//! Applies committed Raft entries to the state machine: `apply(state, command) -> effects`.
//!
//! The same commands in the same order must give the same state on every member, so applying a command never reads a
//! clock or draws a random number, and reads only values from disk. Side effects (watch events, lease deadlines) are
//! returned as [`Effects`].

mod auth;
mod checkpoint;
pub(crate) mod cost;
mod guard;
mod kv;
mod lease;
pub mod machine;
mod member;
mod metrics;
pub(crate) mod permit;
mod retry;
mod schedule;
mod stats;
mod suspect;
mod txn;
mod values;
mod version;
pub(crate) mod worker;

pub(crate) use checkpoint::{AlarmMeta, AuthMeta, LeaseMeta, MetaError};
pub use checkpoint::{META_KEY, Meta};
pub(crate) use member::leave_joint;
pub(crate) use stats::{ApplyStats, Kind as CommandKind};
pub(crate) use txn::{compare_step, compared, range_response};
pub use txn::{execute_readonly, is_readonly, is_serializable};

use proto::etcdserverpb as pb;
use proto::mvccpb;

use crate::auth::Caller;
use crate::command::Command;
pub use crate::outcome::{Error, Outcome, Reply};
pub(crate) use crate::state::Alarms;
pub use crate::state::{Identity, Shared, State};

/// A side effect of a command. Effects run in order.
#[derive(Debug, PartialEq)]
pub enum Effect {
    /// Publish all events of one revision to watchers. A list that ends with an event without a key is abridged: the
    /// revision has deleted thousands of keys, and the hub reads it from the store.
    Events(i64, Vec<mvccpb::Event>),
    /// A lease was granted with this TTL in seconds.
    LeaseGranted(crate::lease::LeaseRef, i64),
    /// A lease was revoked or has expired.
    LeaseGone(i64),
    /// The history before `revision` may be physically removed.
    Compacted {
        /// The previous compact revision.
        previous: i64,
        /// The new compact revision.
        revision: i64,
    },
    /// The membership changed. These changes are passed to Raft at once; the list is empty when only URLs changed. The
    /// peer transport reads the members from the state.
    Membership(Vec<crate::raft::Change>),
    /// Auth tokens were issued or invalidated.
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
    /// The entry's bytes.
    pub entry: &'a bytes::Bytes,
    /// Position of `entry` in the WAL, if values may be read from there.
    pub position: Option<crate::wal::Position>,
    /// The user who made the request.
    pub caller: &'a Caller,
}

/// Applies one command.
pub fn apply(
    state: &mut State,
    context: EntryContext<'_>,
    command: Command,
    effects: &mut Effects,
) -> Outcome {
    guard::check(state, &command)?;
    permit::check(state, context.caller, &command)?;
    match command {
        Command::Put(request) => kv::put(state, context, &request, effects).map(Reply::Put),
        Command::DeleteRange(request) => {
            kv::delete_range(state, &request, effects).map(Reply::DeleteRange)
        }
        Command::Txn(request) => txn::apply(state, context, &request, effects).map(Reply::Txn),
        Command::Compact(request) => kv::compact(state, &request, effects).map(Reply::Compact),
        Command::LeaseGrant(request) => {
            lease::grant(state, context.index, &request, effects).map(Reply::LeaseGrant)
        }
        Command::LeaseRevoke(request) => {
            lease::revoke(state, request.id, effects).map(Reply::LeaseRevoke)
        }
        Command::LeaseExpire(request) => lease::expire(state, context.term, &request, effects),
        Command::LeaseCheckpoint(request) => Ok(lease::checkpoint(state, context.term, &request)),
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
        Command::Auth(request) => auth::change(state, context, &request, effects),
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

/// Returns a header with only the revision; the RPC layer fills in the rest.
fn header(revision: i64) -> Option<pb::ResponseHeader> {
    Some(pb::ResponseHeader {
        revision,
        ..Default::default()
    })
}

#[cfg(test)]
mod tests;

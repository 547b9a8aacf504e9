//! One step of a comparison: a request to both sides, or an action on a watch stream.
//!
//! Steps are plain values, so that a failing run can be replayed with some of them removed. They use placeholders for
//! IDs that differ between the sides (see [`crate::ids`]).

use proto::etcdserverpb::{
    AlarmRequest, CompactionRequest, DeleteRangeRequest, HashKvRequest, LeaseGrantRequest,
    LeaseRevokeRequest, LeaseTimeToLiveRequest, MemberListRequest, PutRequest, RangeRequest,
    TxnRequest, WatchCreateRequest,
};
use proto::v3electionpb::{CampaignRequest, LeaderRequest, ProclaimRequest, ResignRequest};
use proto::v3lockpb::{LockRequest, UnlockRequest};

use crate::raw::RawCall;

/// An action that runs on both sides.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Step {
    Range(RangeRequest),
    RangeStream(RangeRequest),
    Put(PutRequest),
    DeleteRange(DeleteRangeRequest),
    Txn(TxnRequest),
    Compact(CompactionRequest),
    Grant(LeaseGrantRequest),
    Revoke(LeaseRevokeRequest),
    /// One stream: all ids are sent, then as many replies are read, then it is half-closed.
    KeepAlive(Vec<i64>),
    TimeToLive(LeaseTimeToLiveRequest),
    Leases,
    Alarm(AlarmRequest),
    Status,
    Hash,
    /// `comparable` is false once a stored key or value holds an id which the server picked.
    HashKv {
        request: HashKvRequest,
        comparable: bool,
    },
    Defragment,
    Snapshot,
    MemberList(MemberListRequest),
    AuthStatus,
    /// `waits`: another one holds the lock, so the call is expected to block.
    Lock {
        request: LockRequest,
        waits: bool,
    },
    Unlock(UnlockRequest),
    /// `waits` as for [`Step::Lock`].
    Campaign {
        request: CampaignRequest,
        waits: bool,
    },
    Proclaim(ProclaimRequest),
    Leader(LeaderRequest),
    /// Reads the first message only; it blocks while there is no leader.
    Observe(LeaderRequest),
    Resign(ResignRequest),
    /// A health check of this service name.
    Health(String),
    /// The first message of a health watch.
    HealthWatch(String),
    Watch(WatchStep),
    /// Waits until the watch streams of both sides are equal and idle, then compares them. `await_catch_up` also waits
    /// for the servers' catch-up loops.
    Quiesce {
        await_catch_up: bool,
    },
    /// Sends the step and does not wait for its reply; one at a time.
    Start(Box<Step>),
    /// Waits for the reply to what was started.
    Join,
    /// Stops both servers by SIGTERM and starts them again on their data. Watch streams must be
    /// closed before.
    Restart,
    /// Waits until a range over all keys with this prefix counts this many.
    AwaitCount {
        prefix: Vec<u8>,
        count: i64,
    },
    /// Waits until Status reports this storage version.
    AwaitStorage(&'static str),
    /// Waits until an alarm is active, or none is, and returns whether that happened before the timeout.
    AwaitAlarms {
        raised: bool,
        seconds: u8,
    },
    /// A raw call, for requests that a well-behaved client never sends.
    Raw(RawCall),
}

/// An action on a numbered watch stream, which is opened at its first use.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum WatchStep {
    /// `wait` awaits the response. Without it, the start revision must be explicit.
    Create {
        stream: u8,
        request: WatchCreateRequest,
        wait: bool,
    },
    /// `wait` awaits the response, so the watch must exist.
    Cancel { stream: u8, id: i64, wait: bool },
    /// Requests progress. With `expect_response` it retries until one arrives, since a server does not respond while a
    /// watch of the stream is behind. Otherwise it waits only briefly.
    Progress { stream: u8, expect_response: bool },
    /// Waits for a periodic progress notification with this watch's ID.
    Notified { stream: u8, id: i64 },
    /// A request with an empty oneof.
    Empty { stream: u8 },
    /// Closes the sending half. The server keeps sending.
    HalfClose { stream: u8 },
    /// Drops the stream.
    Close { stream: u8 },
}

impl Step {
    /// The name under which differences are counted.
    pub(crate) fn rpc(&self) -> &'static str {
        match self {
            Step::Range(_) => "Range",
            Step::RangeStream(_) => "RangeStream",
            Step::Put(_) => "Put",
            Step::DeleteRange(_) => "DeleteRange",
            Step::Txn(_) => "Txn",
            Step::Compact(_) => "Compact",
            Step::Grant(_) => "LeaseGrant",
            Step::Revoke(_) => "LeaseRevoke",
            Step::KeepAlive(_) => "LeaseKeepAlive",
            Step::TimeToLive(_) => "LeaseTimeToLive",
            Step::Leases => "LeaseLeases",
            Step::Alarm(_) => "Alarm",
            Step::Status => "Status",
            Step::Hash => "Hash",
            Step::HashKv { .. } => "HashKV",
            Step::Defragment => "Defragment",
            Step::Snapshot => "Snapshot",
            Step::MemberList(_) => "MemberList",
            Step::AuthStatus => "AuthStatus",
            Step::Lock { .. } => "Lock",
            Step::Unlock(_) => "Unlock",
            Step::Campaign { .. } => "Campaign",
            Step::Proclaim(_) => "Proclaim",
            Step::Leader(_) => "Leader",
            Step::Observe(_) => "Observe",
            Step::Resign(_) => "Resign",
            Step::Health(_) => "Health.Check",
            Step::HealthWatch(_) => "Health.Watch",
            Step::Watch(WatchStep::Create { .. }) => "Watch create",
            Step::Watch(WatchStep::Cancel { .. }) => "Watch cancel",
            Step::Watch(WatchStep::Progress { .. }) => "Watch progress",
            Step::Watch(WatchStep::Notified { .. }) => "Watch progress notification",
            Step::Watch(WatchStep::Empty { .. }) => "Watch empty",
            Step::Watch(WatchStep::HalfClose { .. }) => "Watch half-close",
            Step::Watch(WatchStep::Close { .. }) => "Watch close",
            Step::Quiesce { .. } => "Watch events",
            Step::Start(step) => step.rpc(),
            Step::Restart => "restart",
            Step::Join => "started step",
            Step::AwaitCount { .. } | Step::AwaitStorage(_) | Step::AwaitAlarms { .. } => "wait",
            Step::Raw(_) => "raw call",
        }
    }

    /// True for a step that changes nothing on a server.
    pub(crate) fn only_reads(&self) -> bool {
        matches!(
            self,
            Step::Range(_)
                | Step::RangeStream(_)
                | Step::TimeToLive(_)
                | Step::Leases
                | Step::Status
                | Step::Hash
                | Step::HashKv { .. }
                | Step::Snapshot
                | Step::MemberList(_)
                | Step::AuthStatus
                | Step::Leader(_)
                | Step::Observe(_)
                | Step::Health(_)
                | Step::HealthWatch(_)
        )
    }

    /// Whether the step sends a request, as opposed to waiting.
    pub(crate) fn is_request(&self) -> bool {
        !matches!(
            self,
            Step::Quiesce { .. }
                | Step::AwaitCount { .. }
                | Step::AwaitStorage(_)
                | Step::AwaitAlarms { .. }
                | Step::Join
                | Step::Restart
        )
    }
}

//! The error of a member that has lost its Raft log.

/// The leader has this member's acknowledgement of entries that its log does not hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the Raft log of member {member:x} was lost: it ends at entry {last}, but the member has acknowledged entry \
     {acknowledged}. Its data directory was wiped, replaced or restored alone. Put the original back, or run \
     `etcdctl member remove {member:x}` and `etcdctl member add`, and start with an empty data directory"
)]
pub struct LostLog {
    pub(super) member: u64,
    pub(super) acknowledged: u64,
    pub(super) last: u64,
}

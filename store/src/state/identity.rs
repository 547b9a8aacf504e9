//! The cluster and member that a WAL or an archive belongs to.

use prost::Message;
use proto::etcdserverpb as pb;

/// The member's identity, stored as the WAL's metadata.
#[derive(Clone, PartialEq, Message)]
pub struct Identity {
    /// The cluster's ID.
    #[prost(fixed64, tag = "1")]
    pub cluster_id: u64,
    /// This member's ID.
    #[prost(fixed64, tag = "2")]
    pub member_id: u64,
    /// The cluster's initial members.
    #[prost(message, repeated, tag = "3")]
    pub members: Vec<pb::Member>,
}

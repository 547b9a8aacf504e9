//! Builds the `ResponseHeader` of every response.

use proto::etcdserverpb::ResponseHeader;

use super::Member;

impl Member {
    /// A header with this member's IDs and term, and `revision`.
    pub(super) fn header(&self, revision: i64) -> Option<ResponseHeader> {
        Some(ResponseHeader {
            cluster_id: self.identity.cluster_id,
            member_id: self.identity.member_id,
            revision,
            raft_term: self.raft.link().term(),
        })
    }

    /// A header with the store's current revision.
    pub(crate) fn header_now(&self) -> Option<ResponseHeader> {
        let revision = self.state.read().store.revision();
        self.header(revision)
    }

    /// Completes the header of a reply whose revision was set when it was applied.
    pub(super) fn complete(&self, header: Option<ResponseHeader>) -> Option<ResponseHeader> {
        self.header(header.map_or(0, |header| header.revision))
    }
}

//! Identity of a request's caller: user name and auth revision.

use prost::Message;

/// The authenticated user of a request, and the auth revision at that time. Commands of authenticated users carry it;
/// see [`crate::command`].
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Caller {
    /// The user's name. A certificate may name none.
    #[prost(string, tag = "1")]
    pub user: String,
    /// The auth revision; 0 for an unauthenticated caller.
    #[prost(uint64, tag = "2")]
    pub revision: u64,
}

impl Caller {
    /// Returns whether the caller is unauthenticated.
    pub(crate) fn is_unknown(&self) -> bool {
        self.revision == 0
    }
}

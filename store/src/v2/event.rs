//! Events of the v2 store, and the node representation returned to clients.

use prost::Message;

/// The operation that caused an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub(crate) enum Action {
    /// A key was read.
    Get = 0,
    /// Created or overwritten.
    Set = 1,
    /// Created.
    Create = 2,
    /// A key was updated.
    Update = 3,
    /// A key was deleted.
    Delete = 4,
    /// Updated conditionally.
    CompareAndSwap = 5,
    /// Deleted conditionally.
    CompareAndDelete = 6,
    /// Deleted because its TTL expired.
    Expire = 7,
}

impl Action {
    /// Returns etcd's name for the action.
    #[must_use]
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Action::Get => "get",
            Action::Set => "set",
            Action::Create => "create",
            Action::Update => "update",
            Action::Delete => "delete",
            Action::CompareAndSwap => "compareAndSwap",
            Action::CompareAndDelete => "compareAndDelete",
            Action::Expire => "expire",
        }
    }
}

/// A node as returned to clients (etcd's `NodeExtern`).
#[derive(Clone, PartialEq, Message)]
pub struct NodeExtern {
    /// Its path in the tree.
    #[prost(string, tag = "1")]
    pub key: String,
    /// The value of a file, if it is included.
    #[prost(string, optional, tag = "2")]
    pub value: Option<String>,
    /// It is a directory.
    #[prost(bool, tag = "3")]
    pub dir: bool,
    /// The expiration time, in Unix nanoseconds.
    #[prost(sfixed64, optional, tag = "4")]
    pub expires: Option<i64>,
    /// Seconds until then, rounded up.
    #[prost(int64, tag = "5")]
    pub ttl: i64,
    /// A directory's children, sorted by name, without hidden ones.
    #[prost(message, repeated, tag = "6")]
    pub nodes: Vec<NodeExtern>,
    /// The index of its last change.
    #[prost(uint64, tag = "7")]
    pub modified: u64,
    /// The index at which it was made.
    #[prost(uint64, tag = "8")]
    pub created: u64,
}

/// The result of a v2 operation, also sent to watchers.
#[derive(Clone, PartialEq, Message)]
pub struct Event {
    /// The [`Action`], as its number.
    #[prost(enumeration = "Action", tag = "1")]
    action: i32,
    /// The node after the change.
    #[prost(message, required, tag = "2")]
    pub node: NodeExtern,
    /// The node before the change.
    #[prost(message, optional, tag = "3")]
    pub previous: Option<NodeExtern>,
    /// The store's index when the event was returned.
    #[prost(uint64, tag = "4")]
    pub at: u64,
    /// Only the TTL was refreshed, which does not notify watchers.
    #[prost(bool, tag = "5")]
    pub is_refresh: bool,
}

impl Event {
    pub(super) fn new(action: Action, node: NodeExtern, previous: Option<NodeExtern>) -> Self {
        Self {
            action: action.into(),
            at: node.modified,
            node,
            previous,
            is_refresh: false,
        }
    }

    /// Whether the event created the node.
    #[must_use]
    pub(crate) fn is_created(&self) -> bool {
        match self.action() {
            Action::Create => true,
            Action::Set => self.previous.is_none(),
            _ => false,
        }
    }

    /// The index of this change.
    pub(super) fn index(&self) -> u64 {
        self.node.modified
    }

    /// Whether the event removed a directory.
    pub(super) fn removes_directory(&self) -> bool {
        matches!(self.action(), Action::Delete | Action::Expire)
            && self.previous.as_ref().is_some_and(|previous| previous.dir)
    }
}

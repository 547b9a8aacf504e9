//! A v2 write request as replicated through the Raft log.

use prost::Message;

/// The operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum Method {
    /// Create a key in a directory, named after the index.
    Post = 0,
    /// Set, create or update a key.
    Put = 1,
    /// Remove a key.
    Delete = 2,
    /// Remove the keys that have expired by the request's time.
    Sync = 3,
}

/// A replicated v2 write. Keys are paths in the tree.
#[derive(Clone, PartialEq, Message)]
pub struct Request {
    /// The operation.
    #[prost(enumeration = "Method", tag = "1")]
    pub method: i32,
    /// The key's normalized path.
    #[prost(string, tag = "2")]
    pub path: String,
    /// The value.
    #[prost(string, tag = "3")]
    pub value: String,
    /// Creates a directory, or allows deleting one.
    #[prost(bool, tag = "4")]
    pub dir: bool,
    /// The value that it must have; empty for any.
    #[prost(string, tag = "5")]
    pub prev_value: String,
    /// The index of the last change that it must have; 0 for any.
    #[prost(uint64, tag = "6")]
    pub prev_index: u64,
    /// Whether there must be such a key.
    #[prost(bool, optional, tag = "7")]
    pub prev_exist: Option<bool>,
    /// The expiration time, in Unix nanoseconds; 0 for never.
    #[prost(sfixed64, tag = "8")]
    pub expires: i64,
    /// Whether the request covers the whole subtree.
    #[prost(bool, tag = "9")]
    pub recursive: bool,
    /// Only the TTL is updated.
    #[prost(bool, tag = "10")]
    pub refresh: bool,
    /// When the request was made, in nanoseconds of Unix time.
    #[prost(sfixed64, tag = "11")]
    pub time: i64,
}

impl Request {
    /// Creates a request for a path, with its timestamp.
    #[must_use]
    pub fn new(method: Method, path: impl Into<String>, time: i64) -> Self {
        Self {
            method: method.into(),
            path: path.into(),
            time,
            ..Self::default()
        }
    }
}

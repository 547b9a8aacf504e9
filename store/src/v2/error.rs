//! Error codes and JSON error bodies of the v2 API.

use serde::Serialize;

/// etcd's v2 error codes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Code {
    /// There is no such key.
    KeyNotFound,
    /// The value or index does not match the condition.
    TestFailed,
    /// It is a directory.
    NotFile,
    /// It is not a directory.
    NotDir,
    /// There is such a key already.
    NodeExist,
    /// The root cannot be changed.
    RootReadOnly,
    /// The directory is not empty.
    DirNotEmpty,
    /// The caller may not do this.
    Unauthorized,
    /// A previous value that is empty.
    PrevValueRequired,
    /// The TTL is not a number.
    TtlNotANumber,
    /// The index is not a number.
    IndexNotANumber,
    /// A field has an invalid value.
    InvalidField,
    /// A form that cannot be read.
    InvalidForm,
    /// A refresh must not have a value.
    RefreshValue,
    /// A refresh without a TTL.
    RefreshTtlRequired,
    /// The request failed in Raft.
    RaftInternal,
    /// The requested index is no longer in the event history.
    EventIndexCleared,
}

impl Code {
    /// etcd's number, its text, and the HTTP status.
    const fn details(self) -> (u16, &'static str, u16) {
        match self {
            Code::KeyNotFound => (100, "Key not found", 404),
            Code::TestFailed => (101, "Compare failed", 412),
            Code::NotFile => (102, "Not a file", 403),
            Code::NotDir => (104, "Not a directory", 400),
            Code::NodeExist => (105, "Key already exists", 412),
            Code::RootReadOnly => (107, "Root is read only", 400),
            Code::DirNotEmpty => (108, "Directory not empty", 403),
            Code::Unauthorized => (110, "The request requires user authentication", 401),
            Code::PrevValueRequired => (201, "PrevValue is Required in POST form", 400),
            Code::TtlNotANumber => (202, "The given TTL in POST form is not a number", 400),
            Code::IndexNotANumber => (203, "The given index in POST form is not a number", 400),
            Code::InvalidField => (209, "Invalid field", 400),
            Code::InvalidForm => (210, "Invalid POST form", 400),
            Code::RefreshValue => (211, "Value provided on refresh", 400),
            Code::RefreshTtlRequired => (212, "A TTL must be provided on refresh", 400),
            Code::RaftInternal => (300, "Raft Internal Error", 500),
            Code::EventIndexCleared => (
                401,
                "The event in requested index is outdated and cleared",
                400,
            ),
        }
    }

    /// Returns the HTTP status for this code.
    #[must_use]
    pub const fn status(self) -> u16 {
        self.details().2
    }
}

/// An error of the v2 API.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{} ({cause})", code.details().1)]
pub struct Error {
    /// The v2 error code.
    pub code: Code,
    /// The path or comparison that failed.
    pub cause: String,
    /// The store's index at the time; 0 if the request did not reach the store.
    pub index: u64,
}

impl Error {
    /// An error at the given store index.
    pub fn new(code: Code, cause: impl Into<String>, index: u64) -> Self {
        let cause = cause.into();
        Self { code, cause, index }
    }

    /// An error for a request that never reached the store.
    pub(crate) fn of_request(code: Code, cause: impl Into<String>) -> Self {
        Self::new(code, cause, 0)
    }
}

impl Serialize for Error {
    fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        #[derive(Serialize)]
        struct ErrorJson<'a> {
            #[serde(rename = "errorCode")]
            code: u16,
            message: &'a str,
            #[serde(skip_serializing_if = "str::is_empty")]
            cause: &'a str,
            index: u64,
        }
        let (code, message, _) = self.code.details();
        let (cause, index) = (self.cause.as_str(), self.index);
        ErrorJson {
            code,
            message,
            cause,
            index,
        }
        .serialize(to)
    }
}

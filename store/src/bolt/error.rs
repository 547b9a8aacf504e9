//! Errors from reading and writing bbolt files.

use std::io;
use std::path::PathBuf;

/// A failed read or write of a bbolt file.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The file cannot be opened.
    #[error("open {path}: {source}", path = path.display())]
    Open {
        /// Path of the bbolt file.
        path: PathBuf,
        /// The OS error.
        source: io::Error,
    },
    /// The operating system failed to read a page.
    #[error("read page {page} of {path}: {source}", path = path.display())]
    Read {
        /// Path of the bbolt file.
        path: PathBuf,
        /// The page's number.
        page: u64,
        /// The OS error.
        source: io::Error,
    },
    /// The operating system failed to write.
    #[error("write bbolt page {page}: {source}")]
    Write {
        /// The number of the page that was to be written.
        page: u64,
        /// The OS error.
        source: io::Error,
    },
    /// The file is shorter than two meta pages.
    #[error("file size too small {bytes}: {path}", path = path.display())]
    TooSmall {
        /// Path of the bbolt file.
        path: PathBuf,
        /// File size in bytes.
        bytes: u64,
    },
    /// Neither meta page is valid: this is not a bbolt file.
    #[error("invalid database: {path}: neither meta page is valid", path = path.display())]
    NotBolt {
        /// Path of the bbolt file.
        path: PathBuf,
    },
    /// A page is malformed.
    #[error("{path}: page {page}: {what}", path = path.display())]
    Damaged {
        /// Path of the bbolt file.
        path: PathBuf,
        /// The page's number.
        page: u64,
        /// Description of the inconsistency.
        what: String,
    },
    /// An empty key, which bbolt cannot store.
    #[error("bbolt keys must not be empty")]
    EmptyKey,
    /// A key above [`super::KEY_BYTES_MAX`].
    #[error("bbolt key of {bytes} bytes exceeds {max}", max = super::KEY_BYTES_MAX)]
    KeyTooLong {
        /// Key length in bytes.
        bytes: usize,
    },
    /// A value above [`super::VALUE_BYTES_MAX`].
    #[error("bbolt value of {bytes} bytes exceeds {max}", max = super::VALUE_BYTES_MAX)]
    ValueTooLong {
        /// Value length in bytes.
        bytes: usize,
    },
    /// Input must ascend strictly; this key does not.
    #[error("bbolt keys must ascend: {key:02x?} came after {previous:02x?}")]
    OutOfOrder {
        /// The key that is out of order.
        key: Vec<u8>,
        /// The key before it.
        previous: Vec<u8>,
    },
}

/// What is wrong within a page.
#[derive(Debug, thiserror::Error)]
pub(super) enum Flaw {
    #[error("{0} bytes are too few for a page")]
    Short(usize),
    #[error("unknown page type {0:#x}")]
    Kind(u16),
    #[error("a branch without elements")]
    EmptyBranch,
    #[error("{0} elements do not fit")]
    Count(usize),
    #[error("element {0} reaches beyond the page")]
    Beyond(usize),
    #[error("element {0} has an empty key")]
    EmptyKey(usize),
    #[error("elements overlap")]
    Overlap,
}

//! What the snapshots of a server and of a store member share: names, encryption, the schedule with its retention, and S3.
//!
//! The content of a snapshot is the caller's.

#![allow(
    clippy::missing_errors_doc,
    reason = "errors are those of the file system and of S3, and are only shown"
)]

pub mod directory;
pub mod encryption;
pub mod ledger;
pub mod name;
pub mod s3;
pub mod schedule;

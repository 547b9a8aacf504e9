//! Snapshot save and restore (backups) in etcd's file format. Raft snapshots between members are in
//! [`crate::snapshot_transfer`].
//!
//! A backup is etcd's database, a bbolt file (see [`crate::bolt`]), followed by its SHA-256 if it was fetched over
//! gRPC. [`Description`] and [`Record`] hold the same content independently of bbolt: [`export()`] writes them to a
//! file and [`Import`] reads them back. `Backup` streams a member's state, [`take()`] writes it to a
//! [`Spool`], [`Restore`] creates a data directory from a backup, and [`status()`] implements
//! `etcdutl snapshot status`.
//!
//! ```text
//! bucket           key                        value
//! key              main u64 '_' sub u64 ['t'] mvccpb.KeyValue ('t' marks a deletion; big-endian)
//! meta             consistent_index, term     u64 big-endian
//!                  confState                  JSON of raft's configuration
//!                  storageVersion             "3.7.0"
//!                  scheduledCompactRev,       main u64 '_' 0 u64
//!                  finishedCompactRev
//!                  pintleV2                   the v2 keyspace (`v2::Persisted`); of no meaning to etcd, and
//!                                             only there if they were ever written
//! lease            id u64 big-endian          leasepb.Lease {1: id, 2: ttl, 3: remaining ttl}
//! alarm            etcdserverpb.AlarmMember   nothing
//! cluster          clusterVersion             "3.7.0"
//!                  downgrade                  JSON
//! members          id in hex                  JSON of the member
//! members_removed  id in hex                  "removed"
//! auth             authEnabled                0 or 1 (u8); absent until first enabled
//!                  authRevision               u64 big-endian
//! authUsers        name                       authpb.User
//! authRoles        name                       authpb.Role
//! ```
//!
//! All ten buckets exist even when empty. Facts from etcd 3.7.1 (`server/storage/schema`).

mod description;
mod digest;
mod error;
mod export;
mod hash;
mod import;
mod load;
mod rebuild;
mod record;
mod restore;
mod spool;
mod state;
mod status;
mod target;
mod values;

pub use description::{Auth, Description, Lease};
pub(crate) use description::{ConfState, Downgrade};
pub use digest::{DIGEST_BYTES, Digest};
pub use error::Error;
pub(crate) use error::Violation;
pub(crate) use export::Records;
pub use export::export;
pub use hash::hash_kv;
pub use import::Import;
pub use rebuild::{Moment, rebuild};
pub use record::Record;
pub use restore::{Restore, Restored};
pub use spool::Spool;
pub use state::take;
pub(crate) use state::{Backup, begin};
pub use status::{Status, status};
pub(crate) use target::Target;

/// Names of buckets and of the keys in them.
mod names {
    pub(super) const ALARM: &[u8] = b"alarm";
    pub(super) const AUTH: &[u8] = b"auth";
    pub(super) const AUTH_ROLES: &[u8] = b"authRoles";
    pub(super) const AUTH_USERS: &[u8] = b"authUsers";
    pub(super) const CLUSTER: &[u8] = b"cluster";
    pub(super) const KEY: &[u8] = b"key";
    pub(super) const LEASE: &[u8] = b"lease";
    pub(super) const MEMBERS: &[u8] = b"members";
    pub(super) const MEMBERS_REMOVED: &[u8] = b"members_removed";
    pub(super) const META: &[u8] = b"meta";

    pub(super) const AUTH_ENABLED: &[u8] = b"authEnabled";
    pub(super) const AUTH_REVISION: &[u8] = b"authRevision";
    pub(super) const CLUSTER_VERSION: &[u8] = b"clusterVersion";
    pub(super) const CONF_STATE: &[u8] = b"confState";
    pub(super) const CONSISTENT_INDEX: &[u8] = b"consistent_index";
    pub(super) const V2: &[u8] = b"pintleV2";
    pub(super) const DOWNGRADE: &[u8] = b"downgrade";
    pub(super) const FINISHED_COMPACTION: &[u8] = b"finishedCompactRev";
    pub(super) const REMOVED: &[u8] = b"removed";
    pub(super) const SCHEDULED_COMPACTION: &[u8] = b"scheduledCompactRev";
    pub(super) const STORAGE_VERSION: &[u8] = b"storageVersion";
    pub(super) const TERM: &[u8] = b"term";
}

#[cfg(test)]
mod tests;

//! The [`Probe`] trait, through which the HTTP endpoints query the member's health and status.

use crate::cluster::Member;
use crate::metrics::Metrics;
use futures::future::BoxFuture;

/// An alarm that is raised.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Alarm {
    /// The quota is exceeded.
    NoSpace,
    /// The data of members differ.
    Corrupt,
    /// An alarm of any other type.
    Unknown,
}

impl Alarm {
    /// The name used in `?exclude=` and in failure reasons.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Alarm::NoSpace => "NOSPACE",
            Alarm::Corrupt => "CORRUPT",
            Alarm::Unknown => "UNKNOWN",
        }
    }
}

/// Why a health check fails, in the words that a client would get.
#[derive(Debug, thiserror::Error)]
pub enum Unhealthy {
    /// The member does not serve, for this reason.
    #[error("{0}")]
    Unfit(String),
    /// No quorum has confirmed the read.
    #[error("etcdserver: {0}")]
    Quorum(#[from] crate::raft::ReadError),
    /// The key cannot be read.
    #[error(transparent)]
    Store(#[from] crate::mvcc::Error),
    /// The `CORRUPT` alarm is raised.
    #[error("alarm activated: CORRUPT")]
    Corrupt,
    /// The member is a learner.
    #[error("not supported for learner")]
    Learner,
}

/// The member, as health checks and metrics see it.
pub trait Probe: Send + Sync + 'static {
    /// The alarms that are raised.
    fn alarms(&self) -> Vec<Alarm>;

    /// Whether there is a leader.
    fn has_leader(&self) -> bool;

    /// Whether this member is a learner.
    fn is_learner(&self) -> bool;

    /// The cluster version, such as `3.7.0`; `None` until it is decided.
    fn cluster_version(&self) -> Option<String>;

    /// The storage schema version, such as `3.7.0`; `None` until it is known.
    fn storage_version(&self) -> Option<String>;

    /// Whether a downgrade is in progress.
    fn is_downgrading(&self) -> bool {
        false
    }

    /// The cluster's ID.
    fn cluster_id(&self) -> u64;

    /// The members as this one knows them, in the order of their IDs.
    fn members(&self) -> Vec<Member>;

    /// Reads one key as a client would, serializably or linearizably, within the request timeout.
    fn read(&self, serializable: bool) -> BoxFuture<'_, Result<(), Unhealthy>>;

    /// The Raft status, for `/debug/vars`.
    fn raft_status(&self) -> serde_json::Value;

    /// Updates the gauges that are computed at scrape time.
    fn refresh(&self, metrics: &Metrics);
}

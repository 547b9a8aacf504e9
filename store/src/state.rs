//! The replicated state: everything that commands change, behind one lock.

mod alarms;
mod identity;
pub(crate) mod leases;

use std::sync::Arc;

use parking_lot::RwLock;

pub(crate) use self::alarms::Alarms;
pub use self::identity::Identity;
use self::leases::Table;
use crate::auth::Tables;
use crate::cluster::{Conf, Members, Versions};
use crate::{mvcc, v2};

/// The replicated state of a member.
pub struct State {
    /// Keys and their history.
    pub store: mvcc::Store,
    /// The lease table.
    pub leases: Table,
    /// The cluster's members.
    pub members: Members,
    /// The Raft configuration: voters and learners.
    pub conf: Conf,
    /// The active alarms.
    pub alarms: Alarms,
    /// Users and roles.
    pub auth: Tables,
    /// The version of the cluster.
    pub versions: Versions,
    /// The v2 keyspace.
    pub v2: v2::Store,
    /// Index and term of the last applied entry.
    pub applied: (u64, u64),
}

/// The state as a member's components share it. Only the holder of the apply queue's consumer lock writes it: the
/// apply thread, or a producer that applies inline.
pub type Shared = Arc<RwLock<State>>;

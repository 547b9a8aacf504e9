//! When the backups of volumes need a second server, and which servers can be that deputy.
//!
//! Backups in a server's data directory would be lost together with that server's own volumes. So one other server
//! inherits the password at once, and makes backups of its own.

use std::time::Duration;

use super::target::Target;
use crate::state::cluster_record::{ClusterRecord, ServerRecord};

/// The server that needs one: it alone has been told to make backups, and keeps its scheduled ones in its data directory.
pub(crate) fn principal(record: &ClusterRecord) -> Option<&ServerRecord> {
    let [only] = Vec::from_iter(record.principals())[..] else {
        return None;
    };
    (Target::of_server(only).is_data_dir() && has_schedule(only)).then_some(only)
}

/// Whether a server takes the scheduled snapshots that backups follow.
pub(crate) fn has_schedule(server: &ServerRecord) -> bool {
    !Target::of_server(server).interval().is_zero()
}

/// The longest interval at which a member may take snapshots, if it is a deputy.
pub(super) fn interval_of(record: &ClusterRecord, member: &str) -> Option<Duration> {
    let principal =
        principal(record).filter(|_| record.servers.get(member).is_some_and(|it| it.is_deputy))?;
    Some(Target::of_server(principal).interval())
}

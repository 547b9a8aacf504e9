//! CSI volumes: driver registration, mounting, expansion and teardown.
//!
//! ```text
//! mount:    record ─▶ volumesInUse ─▶ wait for attach ─▶ NodeStageVolume ─▶ NodePublishVolume ─▶ fsGroup ─▶ ready
//! unmount:  NodeUnpublishVolume ─▶ last pod? NodeUnstageVolume ─▶ remove record ─▶ volumesInUse
//! ```
//!
//! Invariants:
//! - A pod's [record](crate::state::csi_state::record) is on disk before any driver call, and is removed last. Teardown needs
//!   nothing else, so it works after a restart and for pods that no longer exist.
//! - A pod's directory is deleted only when it has no record. The kubelet neither unmounts a CSI volume nor deletes
//!   files in a persistent one.
//! - Calls for one volume do not overlap. Calls for different volumes do not wait for each other.
//!
//! Source of the paths and rules: Kubernetes, `pkg/volume/csi`.

mod attach;
pub(crate) mod expand;
mod mount;
mod node_info;
mod request;
mod spec;
mod unmount;

use std::sync::Arc;

pub(crate) use crate::state::csi_state::driver::{DEFAULT_ROOT, Driver};
pub(crate) use crate::state::csi_state::record::has_volumes;
use crate::state::shared::Shared;
pub(crate) use mount::Mounter;
pub(crate) use node_info::{deregister, register};
pub(crate) use spec::Spec;
pub(crate) use unmount::tear_down;

/// Reports the volumes in use and cleans up after orphaned pods, for as long as it is polled.
pub(crate) async fn run(shared: &Arc<Shared>) {
    tokio::join!(
        attach::report_in_use(shared),
        unmount::remove_orphans(shared),
    );
}

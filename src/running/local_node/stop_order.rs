//! How a command tells a running node that the next SIGTERM ends its pods too.
//!
//! The order is a file in the node's state directory, which is in memory, so a full disk does not stop it. It counts only
//! while its command has the file locked. A node of an earlier release ignores it, and the command stops the pods alone.

use std::fs::{self, File, TryLockError};
use std::io::Write as _;
use std::path::Path;
use std::time::Duration;

use kubelet::Shutdown;
use kubelet::cri::Cri;

use super::container_runtime::ContainerRuntime;
use super::graceful_stop::Grace;
use super::identity::NodeId;
use crate::operations::admin::block_on;
use crate::state::data_dir::lock::Lock;

const NAME: &str = "stop-order.json";
/// The node's process may be suspended, and the built-in runtime with it.
const LIST_TIMEOUT: Duration = Duration::from_secs(2);

/// An order, until it is dropped.
#[derive(Default)]
pub(crate) struct StopOrder(Option<(File, Shutdown)>);

impl StopOrder {
    /// Orders the node of a data directory, if it runs, to leave its Services, and to stop the pods if all get their grace.
    pub(crate) fn with_grace(data_dir: &Path, grace: &Grace) -> Self {
        let (Some(id), Some(_)) = (
            NodeId::find(data_dir).ok().flatten(),
            Lock::holder(data_dir),
        ) else {
            return Self::default();
        };
        let longest = matches!(grace, Grace::All).then(|| block_on(longest_grace(data_dir, id)));
        let order = match longest {
            // A third of the limit is kept for critical pods, and each pod may take its whole grace period.
            Some(Ok(Some(longest))) => Shutdown::Stop(longest * 3),
            _ => Shutdown::Leave,
        };
        Self::give(id, order)
    }

    /// If this fails, as without root, the caller stops the pods after the node has ended.
    pub(crate) fn give(id: NodeId, order: Shutdown) -> Self {
        let write = || {
            let mut file = File::create(id.state_dir().join(NAME)).ok()?;
            file.write_all(&serde_json::to_vec(&order).ok()?).ok()?;
            file.lock_shared().ok()?;
            Some((file, order))
        };
        Self(write())
    }

    /// The order for a node, if a command waits for it to end.
    pub(crate) fn read(id: NodeId) -> Option<Shutdown> {
        let path = id.state_dir().join(NAME);
        match File::open(&path).ok()?.try_lock() {
            Err(TryLockError::WouldBlock) => serde_json::from_slice(&fs::read(&path).ok()?).ok(),
            _ => None,
        }
    }

    /// Ends the process that runs on a data directory, and takes its lock.
    pub(crate) fn take_over(self, data_dir: &Path) -> anyhow::Result<Lock> {
        let delay = self.0.as_ref().map(|(_, order)| order.duration());
        Lock::take_over_after(data_dir, delay.unwrap_or_default())
    }
}

/// Also says which pods the command waits for. `None` if no pod runs.
async fn longest_grace(data_dir: &Path, id: NodeId) -> anyhow::Result<Option<Duration>> {
    let endpoint = match ContainerRuntime::find(data_dir)? {
        Some(ContainerRuntime::Other(endpoint)) => endpoint,
        _ => format!("unix://{}", id.socket().display()),
    };
    let cri = Cri::new(&endpoint)?;
    let pods = tokio::time::timeout(LIST_TIMEOUT, super::graceful_stop::running(&cri, data_dir));
    Ok(super::graceful_stop::announce(&pods.await??))
}

//! Linearizable reads: waits, using ReadIndex, until the local state includes every acknowledged write.

use std::time::Duration;

use tokio::sync::oneshot;

pub use crate::outcome::ReadWaiter as Waiter;
use crate::raft::{Handle, ReadError};

/// Waits until the applied state includes every write acknowledged before the call (Raft §6.4). A leader that is the
/// sole voter needs no ReadIndex.
///
/// # Errors
/// No quorum responded in time, or the member is stopping.
pub(crate) async fn linearizable(raft: &Handle, timeout: Duration) -> Result<(), ReadError> {
    if raft.link().reads_are_linearizable() {
        return Ok(());
    }
    let (waiter, ready) = oneshot::channel();
    raft.read(waiter);
    match tokio::time::timeout(timeout, ready).await {
        Ok(Ok(result)) => result,
        Ok(Err(_)) => Err(ReadError::Stopped),
        Err(_) => Err(ReadError::Timeout),
    }
}

//! Writes that must not hold up a state change when the disk is full. The change takes effect in
//! memory at once, and the write is retried in the background.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use proto::cri::ContainerEventType;

use super::{Container, Error, Runtime, State, store};
use crate::message::{End, Running};
use crate::network;
use crate::shim::files;

const INTERVAL: Duration = Duration::from_secs(1);

impl Runtime {
    /// Marks a container as exited when its shim has not recorded that, and records it.
    pub(super) fn record_exit(&self, container: &Container, running: Option<Running>, end: End) {
        let record = container.record.lock().clone();
        let (id, pod) = (record.id.clone(), record.pod.clone());
        let state = State::Ended(running.clone(), end.clone());
        let directory = self.paths.container(&id);
        let write = move || {
            if !record.failure.is_empty() {
                store::write(&directory, &record)?;
            }
            if let Some(running) = &running {
                files::started(&directory, running)?;
            }
            files::ended(&directory, &end)
        };
        if let Err(error) = write() {
            tracing::warn!(container = id, %error, "failed to record a container's exit, retrying");
            tokio::spawn(async move {
                // The directory is gone once the container has been removed.
                while write().is_err_and(|error| error.kind() != io::ErrorKind::NotFound) {
                    tokio::time::sleep(INTERVAL).await;
                }
            });
        }
        container.state.send_replace(state);
        self.emit_event(&id, &pod, ContainerEventType::ContainerStoppedEvent);
    }

    /// Detaches a pod from the network. Releasing its address takes a write, and on a full disk that
    /// must not keep the pod, whose removal frees space, from being stopped.
    pub(super) async fn detach(self: &Arc<Self>, mut pod: network::Pod) -> Result<(), Error> {
        match self.network.detach(&pod).await {
            Err(error) if is_disk_full(&error) => {
                tracing::warn!(pod = pod.id, %error, "failed to release a pod's address, retrying");
            }
            result => return Ok(result?),
        }
        // The shim is about to end, and its process ID may be reused.
        pod.netns.clear();
        let runtime = self.clone();
        tokio::spawn(async move {
            loop {
                tokio::time::sleep(INTERVAL).await;
                match runtime.network.detach(&pod).await {
                    Ok(()) => return,
                    Err(error) if is_disk_full(&error) => {}
                    Err(error) => {
                        tracing::warn!(pod = pod.id, %error, "failed to release a pod's address");
                        return;
                    }
                }
            }
        });
        Ok(())
    }
}

/// Whether a network operation failed for lack of disk space.
pub(super) fn is_disk_full(error: &network::Error) -> bool {
    use io::ErrorKind::{QuotaExceeded, StorageFull};
    matches!(error, network::Error::Io { source, .. } if matches!(source.kind(), StorageFull | QuotaExceeded))
}

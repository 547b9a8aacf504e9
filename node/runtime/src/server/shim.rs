//! The shim client: starts a pod's shim and sends requests to it.

mod launcher;
mod placement;

use std::fs::File;
use std::io;
use std::os::fd::{AsFd, AsRawFd, OwnedFd};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use tokio::net::UnixStream;

use crate::message::{Done, Pod, Request};
use ipc::Channel;

pub(crate) use launcher::Launcher;

/// The failure of a request to a shim.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    /// The shim has exited, or was never started.
    #[error("pod's shim is not responding: {0}")]
    Gone(#[from] io::Error),
    /// The shim reported a failure.
    #[error("{0}")]
    Refused(String),
}

/// Starts a pod's shim, and returns its PID once the pod's namespaces exist.
pub(crate) async fn start(launcher: &Launcher, pod: &Pod, pod_cgroup: &str) -> Result<i32, Error> {
    // Other users must not access the pod's state.
    let mut dir = std::fs::DirBuilder::new();
    dir.recursive(true).mode(0o700).create(&pod.state)?;
    let directory = File::open(&pod.state)?;
    let listener = std::os::unix::net::UnixListener::bind(socket(&directory))?;
    let log = File::create(pod.state.join("log"))?;
    let (pid, channel) = launcher.fork(log.as_fd()).await?;
    // Before it starts any process. The kernel takes milliseconds to move one.
    let pod_cgroup = pod_cgroup.to_owned();
    let moving = tokio::task::spawn_blocking(move || placement::leave_unit(pid, &pod_cgroup));
    if let Ok(Err(error)) = moving.await {
        tracing::warn!(%error, "failed to move a shim to its cgroup: stopping a systemd unit may kill the pod");
    }
    channel.send(pod, &[listener.as_fd()]).await?;
    match channel.receive::<Done>().await? {
        Some((Ok(()), _)) => Ok(pid),
        Some((Err(text), _)) => Err(Error::Refused(text)),
        None => {
            let text = std::fs::read_to_string(pod.state.join("log")).unwrap_or_default();
            Err(Error::Refused(format!(
                "shim exited unexpectedly: {}",
                text.trim()
            )))
        }
    }
}

/// Sends a request to the shim with this state directory; responses arrive on the returned channel.
pub(crate) async fn send_request(
    state: &Path,
    request: &Request,
    descriptors: &[OwnedFd],
) -> Result<Channel, Error> {
    let directory = File::open(state)?;
    let channel = Channel::new(UnixStream::connect(socket(&directory)).await?);
    let descriptors: Vec<_> = descriptors.iter().map(AsFd::as_fd).collect();
    channel.send(request, &descriptors).await?;
    Ok(channel)
}

/// Sends a request, and waits for a response of type `T`.
pub(crate) async fn call<T: serde::de::DeserializeOwned>(
    state: &Path,
    request: &Request,
) -> Result<T, Error> {
    call_with(state, request, &[]).await
}

/// Like [`call`], with descriptors attached to the request.
pub(crate) async fn call_with<T: serde::de::DeserializeOwned>(
    state: &Path,
    request: &Request,
    descriptors: &[OwnedFd],
) -> Result<T, Error> {
    let channel = send_request(state, request, descriptors).await?;
    match channel.receive::<Result<T, String>>().await? {
        Some((Ok(response), _)) => Ok(response),
        Some((Err(text), _)) => Err(Error::Refused(text)),
        None => Err(Error::Gone(io::ErrorKind::UnexpectedEof.into())),
    }
}

/// A socket path that fits `sun_path`, however long the directory's path is.
fn socket(directory: &File) -> PathBuf {
    format!("/proc/self/fd/{}/socket", directory.as_raw_fd()).into()
}

//! gRPC calls to a plugin's Unix socket, with a timeout and a limit on the response size.

use std::error::Error as _;
use std::io;
use std::os::fd::AsRawFd as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use hyper_util::rt::TokioIo;
use rustix::fs::{Mode, OFlags};
use tokio::net::UnixStream;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Response, Status};

/// The maximum size of a response, in bytes. The largest real ones have a few hundred.
pub(crate) const MAX_RESPONSE: usize = 64 << 10;
/// The maximum length of a plugin's text in Events and logs, in characters.
const MAX_MESSAGE: usize = 768;
/// The maximum length of a driver's name.
pub(crate) const MAX_NAME: usize = 63;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// A failed call.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub(crate) struct CallError {
    pub(crate) code: Code,
    /// Whether the plugin has rejected the request, as opposed to possibly still executing it.
    pub(crate) is_final: bool,
    /// In grpc-go's format, which users search for.
    pub(crate) message: String,
}

impl From<Status> for CallError {
    fn from(status: Status) -> Self {
        let code = status.code();
        let is_pending = matches!(
            code,
            Code::Cancelled
                | Code::DeadlineExceeded
                | Code::Unavailable
                | Code::ResourceExhausted
                | Code::Aborted
        );
        let description = truncate(status.message());
        Self {
            code,
            // Only errors of the connection have a source.
            is_final: !is_pending && status.source().is_none(),
            message: format!("rpc error: code = {code:?} desc = {description}"),
        }
    }
}

/// A failed connection attempt.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ConnectError {
    #[error("failed to connect to {}: {}", .0.display(), .1.source().unwrap_or(.1))]
    Transport(PathBuf, #[source] tonic::transport::Error),
    #[error("failed to connect to {}: {}", .0.display(), .1)]
    Timeout(PathBuf, #[source] tokio::time::error::Elapsed),
}

/// Connects to a socket, whose path may be longer than the 107 bytes of a socket address.
pub(crate) async fn connect(path: &Path) -> Result<Channel, ConnectError> {
    let owned = path.to_owned();
    let connector = tower::service_fn(move |_: http::Uri| {
        let opened = rustix::fs::open(&owned, OFlags::PATH | OFlags::CLOEXEC, Mode::empty());
        async move {
            let file = opened?;
            let stream = UnixStream::connect(format!("/proc/self/fd/{}", file.as_raw_fd())).await?;
            io::Result::Ok(TokioIo::new(stream))
        }
    });
    let endpoint = Endpoint::from_static("http://localhost");
    let connecting = endpoint.connect_with_connector(connector);
    match tokio::time::timeout(CONNECT_TIMEOUT, connecting).await {
        Ok(Ok(channel)) => Ok(channel),
        Ok(Err(error)) => Err(ConnectError::Transport(path.to_owned(), error)),
        Err(elapsed) => Err(ConnectError::Timeout(path.to_owned(), elapsed)),
    }
}

/// Awaits a response for at most `timeout`.
pub(crate) async fn call<T>(
    timeout: Duration,
    response: impl Future<Output = Result<Response<T>, Status>>,
) -> Result<T, CallError> {
    match tokio::time::timeout(timeout, response).await {
        Ok(response) => Ok(response?.into_inner()),
        Err(_) => Err(Status::deadline_exceeded("context deadline exceeded").into()),
    }
}

/// The socket that the plugin at `registration` has announced, if that is a valid path.
pub(crate) fn endpoint(registration: &Path, announced: &str) -> Option<PathBuf> {
    match announced.trim_start_matches("unix://") {
        "" => Some(registration.to_owned()),
        path => (path.starts_with('/') && truncate(path) == path).then(|| path.into()),
    }
}

/// Whether a CSI or DRA driver may have this name, which becomes part of paths and URLs.
pub(crate) fn is_driver_name(name: &str) -> bool {
    let is_label = |label: &str| {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-';
        !label.is_empty() && label.trim_matches('-') == label && label.bytes().all(is_allowed)
    };
    name.len() <= MAX_NAME && name.split('.').all(is_label)
}

/// The beginning of a text that a plugin has chosen.
pub(crate) fn truncate(text: &str) -> &str {
    let end = text.char_indices().nth(MAX_MESSAGE);
    end.map_or(text, |(end, _)| &text[..end])
}

#[cfg(test)]
mod tests;

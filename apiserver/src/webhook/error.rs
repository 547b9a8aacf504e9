//! The errors of webhook calls, with client-go's messages.

use std::error::Error;
use std::io::{self, ErrorKind};
use std::path::PathBuf;

use api::status::Status;
use api::status::text::quote;
use http::Uri;
use tower::BoxError;

use crate::service_resolver::ResolveError;

/// Why a call failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CallError {
    #[error("{operation} {}: {source}", quote(.url))]
    Transport {
        operation: &'static str,
        url: String,
        source: TransportError,
    },
    /// The response had an error status.
    #[error("{}", .0.message)]
    Status(Box<Status>),
    #[error(transparent)]
    Response(#[from] ResponseError),
}

/// Why there was no complete response.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TransportError {
    /// The webhook's Service has no usable address.
    #[error(transparent)]
    Unresolved(ResolveError),
    #[error("failed to read token file {}: {source}", .path.display())]
    TokenFile { path: PathBuf, source: io::Error },
    #[error(transparent)]
    Request(#[from] http::Error),
    #[error("{}", describe(.0.as_ref()))]
    Connection(#[source] BoxError),
    #[error("the response is larger than {0} bytes")]
    TooLarge(usize),
    #[error("context deadline exceeded")]
    Timeout,
}

/// Why no connection was established.
#[derive(Debug, thiserror::Error)]
pub(super) enum ConnectError {
    #[error("dial tcp {address}: connect: {}", dial::os_error(.source))]
    Dial { address: String, source: io::Error },
    #[error(transparent)]
    Proxy(TunnelError),
    #[error(transparent)]
    Tls(tls::Rejected),
    #[error("i/o timeout")]
    Timeout,
}

/// The proxy is unsupported or unreachable, or has refused the tunnel. The prefix is Go's.
#[derive(Debug, thiserror::Error)]
pub(super) enum TunnelError {
    #[error("proxyconnect tcp: {proxy}: {}", describe(.source.as_ref()))]
    Failed { proxy: Uri, source: BoxError },
    #[error(
        "proxyconnect tcp: only http:// proxies are supported: name another, or list the host in NO_PROXY"
    )]
    Unsupported,
}

/// Why a successful response cannot be decoded.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ResponseError {
    #[error("0-length response with status code: {code} and content type: {content_type}")]
    Empty { code: u16, content_type: String },
    #[error(transparent)]
    Syntax(#[from] api::wire::DecodeError),
    #[error("json: cannot unmarshal: {0}")]
    Type(#[from] serde_json::Error),
}

impl CallError {
    /// Whether a retry with backoff may succeed.
    pub(crate) fn is_transient(&self) -> bool {
        match self {
            Self::Transport {
                source: TransportError::Connection(error),
                ..
            } => is_disconnect(error.as_ref()),
            Self::Status(status) => status.code == 429 || status.code >= 500,
            Self::Transport { .. } | Self::Response(_) => false,
        }
    }
}

/// Unwraps the HTTP client's errors down to the one that Go would report.
fn root_cause<'a>(mut error: &'a (dyn Error + 'static)) -> &'a (dyn Error + 'static) {
    while !(error.is::<io::Error>() || error.is::<ConnectError>() || is_incomplete(error))
        && let Some(source) = error.source()
    {
        error = source;
    }
    error
}

fn is_incomplete(error: &(dyn Error + 'static)) -> bool {
    error
        .downcast_ref()
        .is_some_and(hyper::Error::is_incomplete_message)
}

/// Whether the server closed or reset the connection.
fn is_disconnect(error: &(dyn Error + 'static)) -> bool {
    let cause = root_cause(error);
    let io = match cause.downcast_ref() {
        Some(
            ConnectError::Dial { source, .. } | ConnectError::Tls(tls::Rejected::Handshake(source)),
        ) => Some(source),
        Some(ConnectError::Proxy(error)) => return is_disconnect(error),
        _ => cause.downcast_ref::<io::Error>(),
    };
    is_incomplete(cause)
        || io.is_some_and(|io| {
            matches!(
                io.kind(),
                ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset
            )
        })
}

/// Describes the root cause of a transport error as Go does.
fn describe(error: &(dyn Error + 'static)) -> String {
    let cause = root_cause(error);
    match cause.downcast_ref::<io::Error>() {
        Some(io) if io.kind() == ErrorKind::UnexpectedEof => "unexpected EOF".to_owned(),
        Some(io) => tls::go_error_text(io).unwrap_or_else(|| dial::os_error(io)),
        None if is_incomplete(cause) => "EOF".to_owned(),
        None => cause.to_string(),
    }
}

//! Errors of v2 requests, with the same messages as etcd's client.

use std::fmt;

use serde::Deserialize;

use super::json::or_default;

/// The error body of the keys API.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct ApiError {
    #[serde(rename = "errorCode", deserialize_with = "or_default")]
    code: i64,
    #[serde(deserialize_with = "or_default")]
    message: String,
    #[serde(deserialize_with = "or_default")]
    cause: String,
    #[serde(deserialize_with = "or_default")]
    index: u64,
}

/// Why a v2 request failed.
#[derive(Debug)]
pub(crate) enum Error {
    /// The server rejected a request of the keys API.
    Rejected(ApiError),
    /// All endpoints failed.
    Cluster(Vec<Error>),
    /// The connection failed or was lost.
    Connection(String),
    /// `--total-timeout` has expired.
    Deadline,
    /// No member advertises a client URL.
    NoEndpoints,
    /// An empty body: the server timed out a watch.
    Empty,
    /// This endpoint has no routes of the v2 API.
    NotServed(String),
    /// Any other error.
    Other(String),
}

impl Error {
    /// An error with only a message.
    pub(crate) fn other(text: impl fmt::Display) -> Self {
        Self::Other(text.to_string())
    }

    /// The error for an undecodable response.
    pub(crate) fn invalid_json() -> Self {
        Self::other(
            "client: response is invalid json. The endpoint is probably not valid etcd cluster endpoint",
        )
    }

    pub(crate) fn is_key_not_found(&self) -> bool {
        matches!(self, Self::Rejected(ApiError { code: 100, .. }))
    }

    /// Whether all causes are connection errors.
    pub(crate) fn is_connection_error(&self) -> bool {
        match self {
            Self::Cluster(errors) => errors.iter().all(Self::is_connection_error),
            Self::Connection(_) | Self::Deadline => true,
            Self::Rejected(_)
            | Self::NoEndpoints
            | Self::Empty
            | Self::NotServed(_)
            | Self::Other(_) => false,
        }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Rejected(ApiError {
                code,
                message,
                cause,
                index,
            }) => write!(out, "{code}: {message} ({cause}) [{index}]"),
            Self::Cluster(errors) => {
                out.write_str("client: etcd cluster is unavailable or misconfigured")?;
                errors
                    .iter()
                    .enumerate()
                    .try_for_each(|(at, why)| writeln!(out, "; error #{at}: {why}"))
            }
            Self::Connection(text) | Self::Other(text) => out.write_str(text),
            Self::Deadline => out.write_str("context deadline exceeded"),
            Self::NoEndpoints => out.write_str("client: no endpoints available"),
            Self::NotServed(endpoint) => write!(
                out,
                "client: response is invalid json. {endpoint} does not serve the v2 API: \
                 start the member with --enable-v2, or unset ETCDCTL_API to use the v3 API"
            ),
            Self::Empty => out.write_str("client: response body is empty"),
        }
    }
}

//! Fetches the member list from a remote cluster that this member has not joined yet.

use std::time::Duration;

use proto::peer::{MembersRequest, MembersResponse};
use tonic::Status;

use super::dial::{DialError, Dialer, Timeouts};
use crate::config::Url;
use crate::inline_executor::InlineExecutor;

/// Why a request to a remote cluster failed.
#[derive(Debug, thiserror::Error)]
pub enum RemoteClusterError {
    /// The peer could not be reached.
    #[error(transparent)]
    Dial(#[from] DialError),
    /// The peer returned an error.
    #[error("{}", .0.message())]
    Status(Status),
    /// The request timed out.
    #[error("no response within {0:?}")]
    Timeout(Duration),
}

/// Fetches the member list from the peer at `url`, for joining its cluster. Must run inside the runtime.
///
/// # Errors
/// The peer is unreachable, fails or times out.
pub async fn members(
    dialer: &Dialer,
    url: &Url,
    timeout: Duration,
) -> Result<MembersResponse, RemoteClusterError> {
    let timeouts = Timeouts {
        dial: timeout,
        // The timeout of the whole request fires first.
        read: timeout * 2,
        write: timeout * 2,
    };
    let request = async {
        let mut connection = dialer
            .dial(url, timeouts, None, InlineExecutor::default())
            .await?;
        let response = connection.client.members(MembersRequest {}).await;
        Ok(response.map_err(RemoteClusterError::Status)?.into_inner())
    };
    let response = tokio::time::timeout(timeout, request).await;
    response.unwrap_or(Err(RemoteClusterError::Timeout(timeout)))
}

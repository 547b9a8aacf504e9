//! Fetches the member list from a remote cluster that this member has not joined yet.

use std::time::Duration;

use proto::peer::{MembersRequest, MembersResponse};
use tonic::Status;

use super::dial::{DialError, Dialer, Timeouts};
use crate::config::Url;
use crate::inline_executor::InlineExecutor;

/// Why a request to a remote cluster failed.
#[derive(Debug, thiserror::Error)]
pub enum AskError {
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
) -> Result<MembersResponse, AskError> {
    let timeouts = Timeouts {
        dial: timeout,
        // The timeout of the whole request fires first.
        read: timeout * 2,
        write: timeout * 2,
    };
    let asking = async {
        let mut connection = dialer
            .dial(url, timeouts, None, InlineExecutor::default())
            .await?;
        let answer = connection.client.members(MembersRequest {}).await;
        Ok(answer.map_err(AskError::Status)?.into_inner())
    };
    let answer = tokio::time::timeout(timeout, asking).await;
    answer.unwrap_or(Err(AskError::Timeout(timeout)))
}

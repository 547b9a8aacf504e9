//! The container runtime's status as the Node reports it. A restart of the runtime must not make the node NotReady,
//! which would take all its pods out of their Services.

use std::time::{Duration, Instant};

use proto::cri::StatusResponse;
use tonic::Status;

use crate::host::cri::Cri;

/// How long a call for the Node's status waits for the runtime.
pub(super) const TIMEOUT: Duration = Duration::from_secs(10);
/// How long a response stands in for later calls that fail.
const MAX_AGE: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(super) struct RuntimeHealth {
    last: Option<(Instant, StatusResponse)>,
}

impl RuntimeHealth {
    pub(super) async fn check(&mut self, cri: &Cri) -> Result<StatusResponse, Status> {
        let result = tokio::time::timeout(TIMEOUT, cri.status_with_features()).await;
        let result =
            result.unwrap_or_else(|_| Err(Status::deadline_exceeded("context deadline exceeded")));
        self.record(result, Instant::now())
    }

    fn record(
        &mut self,
        result: Result<StatusResponse, Status>,
        now: Instant,
    ) -> Result<StatusResponse, Status> {
        if let Ok(response) = &result {
            self.last = Some((now, response.clone()));
        }
        match &self.last {
            Some((time, response)) if now - *time < MAX_AGE => Ok(response.clone()),
            _ => result,
        }
    }
}

#[test]
fn only_a_long_outage_of_the_runtime_is_reported() {
    let (mut health, start) = (RuntimeHealth::default(), Instant::now());
    let down = || Err(Status::unavailable("down"));
    assert!(health.record(down(), start).is_err());
    assert!(health.record(Ok(StatusResponse::default()), start).is_ok());
    assert!(health.record(down(), start + MAX_AGE / 2).is_ok());
    assert!(health.record(down(), start + MAX_AGE).is_err());
}

//! The gRPC probe: calls the standard health checking service (`grpc.health.v1`).

use std::time::Duration;

use proto::health::HealthCheckRequest;
use proto::health::health_check_response::ServingStatus;
use proto::health::health_client::HealthClient;
use tonic::Code;
use tonic::transport::Endpoint;

use super::{Outcome, address};

/// Checks the health of a service; an empty name means the whole server.
pub async fn check(host: &str, port: u16, service: &str, limit: Duration) -> Outcome {
    let place = address(host, port);
    let Ok(endpoint) = Endpoint::from_shared(format!("http://{place}")) else {
        return Outcome::bad(format!("invalid gRPC probe address {place}"));
    };
    let asking = async {
        let channel = endpoint
            .connect()
            .await
            .map_err(|error| format!("error: failed to connect service at {place:?}: {error}"))?;
        let request = HealthCheckRequest {
            service: service.to_owned(),
        };
        let answer = HealthClient::new(channel).check(request).await;
        let answer = answer.map_err(|error| match error.code() {
            Code::Unimplemented => format!(
                "error: this server does not implement the grpc health protocol (grpc.health.v1.Health): {}",
                error.message()
            ),
            _ => format!("error: health rpc probe failed: {}", error.message()),
        })?;
        Ok::<_, String>(answer.into_inner().status())
    };
    match tokio::time::timeout(limit, asking).await {
        Ok(Ok(ServingStatus::Serving)) => Outcome::good("service healthy"),
        Ok(Ok(status)) => Outcome::bad(format!(
            "service unhealthy (responded with {:?})",
            status.as_str_name()
        )),
        Ok(Err(error)) => Outcome::bad(error),
        Err(_) => Outcome::bad(format!(
            "timeout: failed to connect service {place:?} within {limit:?}: context deadline exceeded"
        )),
    }
}

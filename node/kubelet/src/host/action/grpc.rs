//! The gRPC probe: calls the standard health checking service (`grpc.health.v1`).

use std::time::Duration;

use proto::health::HealthCheckRequest;
use proto::health::health_check_response::ServingStatus;
use proto::health::health_client::HealthClient;
use tonic::Code;
use tonic::transport::Endpoint;

use super::{Outcome, address};

/// Checks the health of a service; an empty name means the whole server.
pub(crate) async fn check(host: &str, port: u16, service: &str, timeout: Duration) -> Outcome {
    let target = address(host, port);
    let Ok(endpoint) = Endpoint::from_shared(format!("http://{target}")) else {
        return Outcome::bad(format!("invalid gRPC probe address {target}"));
    };
    let call = async {
        let channel = endpoint
            .connect()
            .await
            .map_err(|error| format!("error: failed to connect service at {target:?}: {error}"))?;
        let request = HealthCheckRequest {
            service: service.to_owned(),
        };
        let response = HealthClient::new(channel).check(request).await;
        let response = response.map_err(|error| match error.code() {
            Code::Unimplemented => format!(
                "error: this server does not implement the grpc health protocol (grpc.health.v1.Health): {}",
                error.message()
            ),
            _ => format!("error: health rpc probe failed: {}", error.message()),
        })?;
        Ok::<_, String>(response.into_inner().status())
    };
    match tokio::time::timeout(timeout, call).await {
        Ok(Ok(ServingStatus::Serving)) => Outcome::good("service healthy"),
        Ok(Ok(status)) => Outcome::bad(format!(
            "service unhealthy (responded with {:?})",
            status.as_str_name()
        )),
        Ok(Err(error)) => Outcome::bad(error),
        Err(_) => Outcome::bad(format!(
            "timeout: failed to connect service {target:?} within {timeout:?}: context deadline exceeded"
        )),
    }
}

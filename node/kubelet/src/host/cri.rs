//! The CRI v1 client: calls the container runtime's runtime and image services over a Unix socket.
//!
//! Errors keep the runtime's message, which ends up in events and in pod status.

use std::time::{Duration, Instant};

use proto::cri;
use proto::cri::image_service_client::ImageServiceClient;
use proto::cri::runtime_service_client::RuntimeServiceClient;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Status};

use crate::base::metrics;

/// The maximum size of a CRI response, in bytes, as in Kubernetes.
const MAX_MESSAGE_BYTES: usize = 16 << 20;
/// The timeout of calls that do not wait for a container.
const TIMEOUT: Duration = Duration::from_secs(120);
/// Added to the grace period for the timeout of `StopContainer`.
const STOP_TIMEOUT_MARGIN: Duration = Duration::from_secs(120);

/// A CRI client. Clones share the connection.
#[derive(Clone, Debug)]
pub struct Cri {
    channel: Channel,
    runtime: RuntimeServiceClient<Channel>,
    images: ImageServiceClient<Channel>,
}

impl Cri {
    /// Creates a client for `unix:///path`, which connects lazily and reconnects after a failure.
    ///
    /// # Errors
    ///
    /// If the endpoint is invalid.
    pub fn new(endpoint: &str) -> Result<Self, tonic::transport::Error> {
        let address = if endpoint.starts_with('/') {
            format!("unix://{endpoint}")
        } else {
            endpoint.to_owned()
        };
        let channel = Endpoint::from_shared(address)?.connect_lazy();
        Ok(Self {
            runtime: RuntimeServiceClient::new(channel.clone())
                .max_decoding_message_size(MAX_MESSAGE_BYTES),
            images: ImageServiceClient::new(channel.clone())
                .max_decoding_message_size(MAX_MESSAGE_BYTES),
            channel,
        })
    }

    /// The gRPC channel, for callers that use the CRI clients directly.
    #[must_use]
    pub fn channel(&self) -> Channel {
        self.channel.clone()
    }

    /// The raw `RuntimeService` client, for calls without a wrapper here.
    #[must_use]
    pub fn runtime(&self) -> RuntimeServiceClient<Channel> {
        self.runtime.clone()
    }

    /// The raw `ImageService` client.
    #[must_use]
    pub fn images(&self) -> ImageServiceClient<Channel> {
        self.images.clone()
    }

    /// Returns the runtime's name and version.
    ///
    /// # Errors
    ///
    /// The runtime's gRPC status, as for all calls below.
    pub async fn version(&self) -> Result<cri::VersionResponse, Status> {
        let request = cri::VersionRequest::default();
        let response =
            call_with_timeout("version", TIMEOUT, self.runtime().version(request)).await?;
        Ok(response)
    }

    /// The `RuntimeReady` and `NetworkReady` conditions.
    pub async fn status(&self) -> Result<cri::RuntimeStatus, Status> {
        let response = self.status_with_features().await?;
        Ok(response.status.unwrap_or_default())
    }

    /// The runtime's conditions, with its handlers and their features.
    pub(crate) async fn status_with_features(&self) -> Result<cri::StatusResponse, Status> {
        call_with_timeout(
            "status",
            TIMEOUT,
            self.runtime().status(cri::StatusRequest::default()),
        )
        .await
    }

    /// Starts a pod sandbox and returns its ID.
    pub(crate) async fn run_sandbox(
        &self,
        config: cri::PodSandboxConfig,
        handler: String,
    ) -> Result<String, Status> {
        let request = cri::RunPodSandboxRequest {
            config: Some(config),
            runtime_handler: handler,
        };
        // Twice the usual timeout, as in Kubernetes: this call sets up the network.
        let response = call_with_timeout(
            "run_podsandbox",
            TIMEOUT * 2,
            self.runtime().run_pod_sandbox(request),
        )
        .await?;
        Ok(response.pod_sandbox_id)
    }

    /// Stops a sandbox and all its containers at once. A missing sandbox is not an error.
    pub async fn stop_sandbox(&self, id: &str) -> Result<(), Status> {
        let request = cri::StopPodSandboxRequest {
            pod_sandbox_id: id.to_owned(),
        };
        ignore_not_found(
            call_with_timeout(
                "stop_podsandbox",
                TIMEOUT,
                self.runtime().stop_pod_sandbox(request),
            )
            .await,
        )
    }

    /// Removes a sandbox and its containers.
    pub(crate) async fn remove_sandbox(&self, id: &str) -> Result<(), Status> {
        let request = cri::RemovePodSandboxRequest {
            pod_sandbox_id: id.to_owned(),
        };
        ignore_not_found(
            call_with_timeout(
                "remove_podsandbox",
                TIMEOUT,
                self.runtime().remove_pod_sandbox(request),
            )
            .await,
        )
    }

    /// Creates a container without starting it, and returns its ID.
    pub(crate) async fn create_container(
        &self,
        sandbox: &str,
        config: cri::ContainerConfig,
        sandbox_config: cri::PodSandboxConfig,
    ) -> Result<String, Status> {
        let request = cri::CreateContainerRequest {
            pod_sandbox_id: sandbox.to_owned(),
            config: Some(config),
            sandbox_config: Some(sandbox_config),
        };
        let response = call_with_timeout(
            "create_container",
            TIMEOUT,
            self.runtime().create_container(request),
        )
        .await?;
        Ok(response.container_id)
    }

    /// Starts a created container.
    pub(crate) async fn start_container(&self, id: &str) -> Result<(), Status> {
        let request = cri::StartContainerRequest {
            container_id: id.to_owned(),
        };
        call_with_timeout(
            "start_container",
            TIMEOUT,
            self.runtime().start_container(request),
        )
        .await?;
        Ok(())
    }

    /// Stops a container, killing it after `grace` seconds.
    pub(crate) async fn stop_container(&self, id: &str, grace: i64) -> Result<(), Status> {
        let request = cri::StopContainerRequest {
            container_id: id.to_owned(),
            timeout: grace,
        };
        let limit = STOP_TIMEOUT_MARGIN + Duration::from_secs(u64::try_from(grace).unwrap_or(0));
        ignore_not_found(
            call_with_timeout(
                "stop_container",
                limit,
                self.runtime().stop_container(request),
            )
            .await,
        )
    }

    /// Removes a stopped container.
    pub(crate) async fn remove_container(&self, id: &str) -> Result<(), Status> {
        let request = cri::RemoveContainerRequest {
            container_id: id.to_owned(),
        };
        ignore_not_found(
            call_with_timeout(
                "remove_container",
                TIMEOUT,
                self.runtime().remove_container(request),
            )
            .await,
        )
    }

    /// Updates a running container's resources.
    pub(crate) async fn update_container(
        &self,
        id: &str,
        resources: cri::LinuxContainerResources,
    ) -> Result<(), Status> {
        let request = cri::UpdateContainerResourcesRequest {
            container_id: id.to_owned(),
            linux: Some(resources),
            ..cri::UpdateContainerResourcesRequest::default()
        };
        call_with_timeout(
            "update_container",
            TIMEOUT,
            self.runtime().update_container_resources(request),
        )
        .await?;
        Ok(())
    }

    /// Runs a command in a container and waits for it, for at most `timeout` (zero: no timeout).
    pub async fn exec_sync(
        &self,
        id: &str,
        command: &[String],
        timeout: Duration,
    ) -> Result<cri::ExecSyncResponse, Status> {
        let request = cri::ExecSyncRequest {
            container_id: id.to_owned(),
            cmd: command.to_vec(),
            timeout: i64::try_from(timeout.as_secs()).unwrap_or(i64::MAX),
        };
        let mut runtime = self.runtime();
        let call = runtime.exec_sync(request);
        if timeout.is_zero() {
            return Ok(call.await?.into_inner());
        }
        call_with_timeout("exec_sync", timeout + STOP_TIMEOUT_MARGIN, call).await
    }

    /// The status of an image, or `None` if it is not present.
    pub async fn image(&self, name: &str) -> Result<Option<cri::Image>, Status> {
        let request = cri::ImageStatusRequest {
            image: Some(image(name)),
            verbose: false,
        };
        let response =
            call_with_timeout("image_status", TIMEOUT, self.images().image_status(request)).await?;
        Ok(response.image)
    }
}

/// The `ImageSpec` for an image name.
#[must_use]
pub fn image(name: &str) -> cri::ImageSpec {
    cri::ImageSpec {
        image: name.to_owned(),
        ..cri::ImageSpec::default()
    }
}

async fn call_with_timeout<T>(
    operation: &str,
    limit: Duration,
    call: impl Future<Output = Result<tonic::Response<T>, Status>>,
) -> Result<T, Status> {
    let started = Instant::now();
    let result = match tokio::time::timeout(limit, call).await {
        Ok(response) => response.map(tonic::Response::into_inner),
        Err(_) => Err(Status::deadline_exceeded("context deadline exceeded")),
    };
    metrics::runtime_called(operation, started, result.is_err());
    result
}

fn ignore_not_found<T>(response: Result<T, Status>) -> Result<(), Status> {
    match response {
        Err(error) if error.code() != Code::NotFound => Err(error),
        _ => Ok(()),
    }
}

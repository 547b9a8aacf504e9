//! The CRI v1 client: calls the container runtime's runtime and image services over a Unix socket.
//!
//! Errors keep the runtime's message, which ends up in events and in pod status.

use std::time::{Duration, Instant};

use proto::cri;
use proto::cri::image_service_client::ImageServiceClient;
use proto::cri::runtime_service_client::RuntimeServiceClient;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Status};

use crate::metrics;

/// The maximum size of a CRI response, in bytes, as in Kubernetes.
const LARGEST: usize = 16 << 20;
/// How long a call may take that does not wait for a container.
const LIMIT: Duration = Duration::from_secs(120);
/// What stopping a container may take beyond its grace.
const SLACK: Duration = Duration::from_secs(120);

/// A runtime. Clones share its connection.
#[derive(Clone, Debug)]
pub struct Cri {
    channel: Channel,
    runtime: RuntimeServiceClient<Channel>,
    images: ImageServiceClient<Channel>,
}

impl Cri {
    /// Prepares the connection to `unix:///path`, which is made when it is needed, again if it breaks.
    ///
    /// # Errors
    ///
    /// If the address is none.
    pub fn new(endpoint: &str) -> Result<Self, tonic::transport::Error> {
        let address = if endpoint.starts_with('/') {
            format!("unix://{endpoint}")
        } else {
            endpoint.to_owned()
        };
        let channel = Endpoint::from_shared(address)?.connect_lazy();
        Ok(Self {
            runtime: RuntimeServiceClient::new(channel.clone()).max_decoding_message_size(LARGEST),
            images: ImageServiceClient::new(channel.clone()).max_decoding_message_size(LARGEST),
            channel,
        })
    }

    /// The gRPC channel, for callers that use the CRI clients directly.
    #[must_use]
    pub fn channel(&self) -> Channel {
        self.channel.clone()
    }

    /// The service for pods and containers, for calls that have no short form here.
    #[must_use]
    pub fn runtime(&self) -> RuntimeServiceClient<Channel> {
        self.runtime.clone()
    }

    /// The service for images.
    #[must_use]
    pub fn images(&self) -> ImageServiceClient<Channel> {
        self.images.clone()
    }

    /// Returns the runtime's name and version.
    ///
    /// # Errors
    ///
    /// The runtime's, as of all that follow.
    pub async fn version(&self) -> Result<cri::VersionResponse, Status> {
        let request = cri::VersionRequest::default();
        let answer = within("version", LIMIT, self.runtime().version(request)).await?;
        Ok(answer)
    }

    /// Whether it and its network are ready.
    pub async fn status(&self) -> Result<cri::RuntimeStatus, Status> {
        let response = self.status_with_features().await?;
        Ok(response.status.unwrap_or_default())
    }

    /// The runtime's conditions, with its handlers and their features.
    pub(crate) async fn status_with_features(&self) -> Result<cri::StatusResponse, Status> {
        within(
            "status",
            LIMIT,
            self.runtime().status(cri::StatusRequest::default()),
        )
        .await
    }

    /// Starts a pod without containers; its id.
    pub async fn run_sandbox(
        &self,
        config: cri::PodSandboxConfig,
        handler: String,
    ) -> Result<String, Status> {
        let request = cri::RunPodSandboxRequest {
            config: Some(config),
            runtime_handler: handler,
        };
        // Twice as long as others, as upstream has it: the network is made here.
        let answer = within(
            "run_podsandbox",
            LIMIT * 2,
            self.runtime().run_pod_sandbox(request),
        )
        .await?;
        Ok(answer.pod_sandbox_id)
    }

    /// Stops a sandbox and all its containers at once. A missing sandbox is not an error.
    pub async fn stop_sandbox(&self, id: &str) -> Result<(), Status> {
        let request = cri::StopPodSandboxRequest {
            pod_sandbox_id: id.to_owned(),
        };
        unless_gone(
            within(
                "stop_podsandbox",
                LIMIT,
                self.runtime().stop_pod_sandbox(request),
            )
            .await,
        )
    }

    /// Removes a pod and all of its containers.
    pub async fn remove_sandbox(&self, id: &str) -> Result<(), Status> {
        let request = cri::RemovePodSandboxRequest {
            pod_sandbox_id: id.to_owned(),
        };
        unless_gone(
            within(
                "remove_podsandbox",
                LIMIT,
                self.runtime().remove_pod_sandbox(request),
            )
            .await,
        )
    }

    /// Makes a container, which does not run yet; its id.
    pub async fn create_container(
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
        let answer = within(
            "create_container",
            LIMIT,
            self.runtime().create_container(request),
        )
        .await?;
        Ok(answer.container_id)
    }

    /// Lets a container run.
    pub async fn start_container(&self, id: &str) -> Result<(), Status> {
        let request = cri::StartContainerRequest {
            container_id: id.to_owned(),
        };
        within(
            "start_container",
            LIMIT,
            self.runtime().start_container(request),
        )
        .await?;
        Ok(())
    }

    /// Stops a container, killing it after `grace` seconds.
    pub async fn stop_container(&self, id: &str, grace: i64) -> Result<(), Status> {
        let request = cri::StopContainerRequest {
            container_id: id.to_owned(),
            timeout: grace,
        };
        let limit = SLACK + Duration::from_secs(u64::try_from(grace).unwrap_or(0));
        unless_gone(
            within(
                "stop_container",
                limit,
                self.runtime().stop_container(request),
            )
            .await,
        )
    }

    /// Removes a container that does not run.
    pub async fn remove_container(&self, id: &str) -> Result<(), Status> {
        let request = cri::RemoveContainerRequest {
            container_id: id.to_owned(),
        };
        unless_gone(
            within(
                "remove_container",
                LIMIT,
                self.runtime().remove_container(request),
            )
            .await,
        )
    }

    /// Gives a running container other resources.
    pub async fn update_container(
        &self,
        id: &str,
        resources: cri::LinuxContainerResources,
    ) -> Result<(), Status> {
        let request = cri::UpdateContainerResourcesRequest {
            container_id: id.to_owned(),
            linux: Some(resources),
            ..cri::UpdateContainerResourcesRequest::default()
        };
        within(
            "update_container",
            LIMIT,
            self.runtime().update_container_resources(request),
        )
        .await?;
        Ok(())
    }

    /// Runs a command in a container to its end, for at most `timeout` (zero: for ever).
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
        within("exec_sync", timeout + SLACK, call).await
    }

    /// What is there of an image, if anything.
    pub async fn image(&self, name: &str) -> Result<Option<cri::Image>, Status> {
        let request = cri::ImageStatusRequest {
            image: Some(image(name)),
            verbose: false,
        };
        let answer = within("image_status", LIMIT, self.images().image_status(request)).await?;
        Ok(answer.image)
    }
}

/// An image by its name.
#[must_use]
pub fn image(name: &str) -> cri::ImageSpec {
    cri::ImageSpec {
        image: name.to_owned(),
        ..cri::ImageSpec::default()
    }
}

async fn within<T>(
    operation: &str,
    limit: Duration,
    call: impl Future<Output = Result<tonic::Response<T>, Status>>,
) -> Result<T, Status> {
    let started = Instant::now();
    let result = match tokio::time::timeout(limit, call).await {
        Ok(answer) => answer.map(tonic::Response::into_inner),
        Err(_) => Err(Status::deadline_exceeded("context deadline exceeded")),
    };
    metrics::runtime_called(operation, started, result.is_err());
    result
}

fn unless_gone<T>(answer: Result<T, Status>) -> Result<(), Status> {
    match answer {
        Err(error) if error.code() != Code::NotFound => Err(error),
        _ => Ok(()),
    }
}

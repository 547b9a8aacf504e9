//! Runtime teardown: removes everything that the runtime has set up on this host, except its files.

use proto::cri::runtime_service_server::RuntimeService as _;
use proto::cri::{ListPodSandboxRequest, RemovePodSandboxRequest, StopPodSandboxRequest};
use tokio_util::sync::CancellationToken;
use tonic::{Request, Status};

use crate::{Error, Settings, image, network, server};

/// Stops all pods, and removes their kernel and network state. No server may run with these settings meanwhile.
///
/// # Errors
///
/// If the cleanup is incomplete. It can be retried.
pub async fn clear(settings: &Settings) -> Result<(), Error> {
    let images = settings.root.join("images");
    let images = image::Images::open(&images, settings.images.clone()).await?;
    let network = network::Network::open(settings.network.clone()).await?;
    let runtime = server::Runtime::open(settings, images, network.clone())
        .await
        .map_err(|error| Error::Containers(error.to_string()))?;
    runtime.release_plugins().await?;
    let service = server::Service(runtime, CancellationToken::new());
    pods(&service)
        .await
        .map_err(|status| Error::Containers(status.message().to_owned()))?;
    network.clear().await?;
    Ok(())
}

async fn pods(service: &server::Service) -> Result<(), Status> {
    let all = Request::new(ListPodSandboxRequest::default());
    for pod in service.list_pod_sandbox(all).await?.into_inner().items {
        let pod_sandbox_id = pod.id.clone();
        let stop = StopPodSandboxRequest { pod_sandbox_id };
        service.stop_pod_sandbox(Request::new(stop)).await?;
        let pod_sandbox_id = pod.id;
        let remove = RemovePodSandboxRequest { pod_sandbox_id };
        service.remove_pod_sandbox(Request::new(remove)).await?;
    }
    Ok(())
}

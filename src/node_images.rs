//! The images of a node's container runtime, for the commands that reach it through its CRI socket.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use kubelet::cri::{Cri, image};
use proto::archives::ImportRequest;
use proto::archives::archives_client::ArchivesClient;
use proto::cri::{ImageStatusRequest, RemoveImageRequest};
use tonic::transport::{Channel, Endpoint};

use crate::data_dir;
use crate::up::container_runtime::ContainerRuntime;
use crate::up::identity::NodeId;

/// A connection to a container runtime.
pub(crate) struct NodeImages {
    pub(crate) channel: Channel,
    pub(crate) cri: Cri,
    /// A directory whose files the runtime can read.
    pub(crate) temp_dir: PathBuf,
}

impl NodeImages {
    /// Connects to the runtime of the node that runs on a data directory.
    pub(crate) async fn of_node(data_dir: &Path) -> anyhow::Result<Self> {
        let no_node = || {
            let up = data_dir::command("up", data_dir);
            format!("no node is running: start one with {up}")
        };
        let path = std::fs::canonicalize(data_dir).ok().with_context(no_node)?;
        let id = NodeId::find(&path)?.with_context(no_node)?;
        let endpoint = match ContainerRuntime::find(&path)? {
            Some(ContainerRuntime::Other(endpoint)) => endpoint,
            _ => format!("unix://{}", id.socket().display()),
        };
        Self::connect(&endpoint, path).await?.with_context(no_node)
    }

    /// Connects to a socket, given as a path or a `unix://` URL.
    pub(crate) async fn at(endpoint: &str) -> anyhow::Result<Self> {
        let endpoint = format!("unix://{}", endpoint.trim_start_matches("unix://"));
        let connected = Self::connect(&endpoint, std::env::temp_dir()).await?;
        connected.with_context(|| format!("no container runtime listens at {endpoint}"))
    }

    /// None if nothing listens.
    async fn connect(endpoint: &str, temp_dir: PathBuf) -> anyhow::Result<Option<Self>> {
        let Ok(channel) = Endpoint::from_shared(endpoint.to_owned())?.connect().await else {
            let socket = endpoint.trim_start_matches("unix://");
            return match tokio::net::UnixStream::connect(socket).await {
                Err(error) if error.kind() == std::io::ErrorKind::PermissionDenied => {
                    Err(crate::locate::Error::Denied(socket.into()).into())
                }
                _ => Ok(None),
            };
        };
        Ok(Some(Self {
            channel,
            cri: Cri::new(endpoint)?,
            temp_dir,
        }))
    }

    /// Removes an image, and returns whether there was one. In CRI, removing an unknown image is no error.
    pub(crate) async fn remove(&self, reference: &str) -> anyhow::Result<bool> {
        let (mut images, image) = (self.cri.images(), Some(image(reference)));
        let request = ImageStatusRequest {
            image: image.clone(),
            verbose: false,
        };
        let status = images.image_status(request).await.map_err(runtime_error)?;
        let removed = images.remove_image(RemoveImageRequest { image }).await;
        removed.map_err(runtime_error)?;
        Ok(status.into_inner().image.is_some())
    }
}

/// Imports an archive and returns the names of its images.
pub(crate) async fn import_archive(
    channel: &Channel,
    file: &Path,
    name: &str,
) -> anyhow::Result<Vec<String>> {
    let path = std::fs::canonicalize(file)
        .with_context(|| format!("failed to find {}", file.display()))?;
    let (path, name) = (path.display().to_string(), name.to_owned());
    let mut archives = ArchivesClient::new(channel.clone());
    let response = archives.import(ImportRequest { path, name }).await;
    Ok(response.map_err(runtime_error)?.into_inner().references)
}

/// Converts a gRPC status to an error that shows only the runtime's message.
pub(crate) fn runtime_error(status: tonic::Status) -> anyhow::Error {
    if status.code() == tonic::Code::Unimplemented {
        return anyhow::anyhow!(
            "this container runtime does not support importing archives: use its own tool, for containerd \
             `ctr --namespace k8s.io images import <file>`"
        );
    }
    anyhow::anyhow!("{}", status.message())
}

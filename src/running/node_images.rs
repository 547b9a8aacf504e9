//! The images of a node's container runtime, for the commands that reach it through its CRI socket.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use kubelet::cri::{Cri, image};
use proto::cri::{ImageStatusRequest, RemoveImageRequest};
use tonic::transport::{Channel, Endpoint};

use crate::clients::image_import::runtime_error;
use crate::running::local_node::container_runtime::ContainerRuntime;
use crate::running::local_node::identity::NodeId;
use crate::state::data_dir;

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
                    Err(crate::running::locate::Error::Denied(socket.into()).into())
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

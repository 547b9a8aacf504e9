//! A registered CSI driver, and connections to its node service.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use pluginapi::csi::NodeGetCapabilitiesRequest;
use pluginapi::csi::node_client::NodeClient;
use pluginapi::csi::node_service_capability::rpc::Type as Capability;
use pluginapi::registration::PluginInfo;
use tonic::transport::Channel;

use super::Error;
use crate::host::plugin_socket::{self, MAX_NAME, is_driver_name};

/// The root directory that drivers' manifests assume.
pub(crate) const DEFAULT_ROOT: &str = "/var/lib/kubelet";
/// The timeout of a call, as in Kubernetes.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(120);

/// A driver that has requested registration.
#[derive(Debug)]
pub(crate) struct Driver {
    pub(crate) name: String,
    socket: PathBuf,
    /// The path of the kubelet's root directory in the driver's container.
    root: PathBuf,
}

/// A connection for one operation. A driver that has restarted may have other capabilities.
pub(crate) struct Connection {
    pub(crate) client: NodeClient<Channel>,
    capabilities: Vec<Capability>,
    root: PathBuf,
}

impl Driver {
    /// Validates the `PluginInfo` of the plugin at the socket `registration`.
    pub(crate) fn new(root: &Path, registration: &Path, info: &PluginInfo) -> Result<Self, Error> {
        let name = &info.name;
        if !is_driver_name(name) {
            return Err(Error::Invalid(format!(
                "invalid CSI driver name {:?}: it must be a DNS subdomain of at most {MAX_NAME} characters",
                plugin_socket::truncate(name)
            )));
        }
        let is_v1 = |version: &String| version.trim_start_matches('v').starts_with("1.");
        if !info.supported_versions.iter().any(is_v1) {
            let text = format!("CSI driver {name} does not support CSI 1.x");
            return Err(Error::Invalid(text));
        }
        let Some(socket) = plugin_socket::endpoint(registration, &info.endpoint) else {
            return Err(Error::Invalid(format!(
                "the endpoint of CSI driver {name} is not the absolute path of a Unix socket"
            )));
        };
        Ok(Self {
            name: name.clone(),
            root: root_as_seen(root, &socket),
            socket,
        })
    }

    pub(crate) async fn client(&self) -> Result<NodeClient<Channel>, Error> {
        let channel = plugin_socket::connect(&self.socket).await?;
        Ok(NodeClient::new(channel).max_decoding_message_size(plugin_socket::MAX_RESPONSE))
    }

    pub(crate) async fn connect(&self) -> Result<Connection, Error> {
        let mut client = self.client().await?;
        let response = client.node_get_capabilities(NodeGetCapabilitiesRequest {});
        let all = plugin_socket::call(TIMEOUT, response).await?.capabilities;
        let rpcs = all.iter().filter_map(|capability| capability.rpc);
        Ok(Connection {
            capabilities: rpcs.map(|rpc| rpc.r#type()).collect(),
            client,
            root: self.root.clone(),
        })
    }
}

impl Connection {
    pub(crate) fn supports(&self, capability: Capability) -> bool {
        self.capabilities.contains(&capability)
    }

    /// The driver's name for a path that is relative to the root directory.
    pub(crate) fn path(&self, relative: &Path) -> String {
        self.root.join(relative).display().to_string()
    }
}

/// A manifest mounts the root directory into the driver's container under the same path that it uses for the socket.
/// That may be a symlink to the real one, typically [`DEFAULT_ROOT`].
fn root_as_seen(root: &Path, socket: &Path) -> PathBuf {
    let identity = |path: &Path| path.metadata().ok().map(|it| (it.dev(), it.ino()));
    let real = identity(root);
    let mut ancestors = socket.ancestors();
    let seen = ancestors.find(|path| real.is_some() && identity(path) == real);
    let seen = seen.unwrap_or(root);
    std::path::absolute(seen).unwrap_or_else(|_| seen.to_owned())
}

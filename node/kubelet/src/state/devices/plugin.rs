//! The client of one device plugin. It bounds the duration of calls and the size of responses, and validates them.

use std::path::Path;
use std::time::Duration;

use pluginapi::device::device_plugin_client::DevicePluginClient;
use pluginapi::device::{
    AllocateRequest, ContainerAllocateRequest, ContainerAllocateResponse,
    ContainerPreferredAllocationRequest, DevicePluginOptions, Empty, HEALTHY, ListAndWatchResponse,
    PreStartContainerRequest, PreferredAllocationRequest,
};
use tokio_util::sync::CancellationToken;
use tonic::transport::{Channel, Endpoint};
use tonic::{Response, Status};

use super::inventory::Devices;

/// How long a plugin may take to serve its socket after it registers.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const CONNECT_RETRY: Duration = Duration::from_millis(200);
pub(super) const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// The least time between two device lists; a plugin that sends faster is slowed by flow control.
const LIST_INTERVAL: Duration = Duration::from_millis(50);
/// The largest device list, as in Kubernetes.
const LIST_BYTES_MAX: usize = 4 << 20;
/// The largest other response. That of `Allocate` is kept in memory and in the checkpoint.
const RESPONSE_BYTES_MAX: usize = 1 << 20;
const DEVICES_MAX: usize = 100_000;
const ID_BYTES_MAX: usize = 256;
/// The longest text of a plugin in an Event or a pod's status.
const ERROR_CHARS_MAX: usize = 512;

/// Why a call to a plugin failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(transparent)]
    Endpoint(#[from] tonic::transport::Error),
    #[error("{}", describe(.0))]
    Rpc(#[source] Status),
    #[error("no response within {0:?}")]
    Timeout(Duration),
    #[error("no containers return in allocation response")]
    EmptyResponse,
    #[error("invalid response: {}", shorten(.0))]
    InvalidResponse(String),
    #[error("invalid device list: more than {DEVICES_MAX} devices")]
    TooManyDevices,
    #[error("invalid device list: a device ID must have 1 to {ID_BYTES_MAX} bytes")]
    InvalidId,
}

/// A connection to a plugin. Clones share it.
#[derive(Clone)]
pub(super) struct Plugin {
    client: DevicePluginClient<Channel>,
    pub(super) options: DevicePluginOptions,
    /// Cancelled when another registration replaces this one.
    pub(super) replaced: CancellationToken,
}

impl Plugin {
    pub(super) async fn connect(socket: &Path) -> Result<Self, Error> {
        let endpoint = Endpoint::from_shared(format!("unix://{}", socket.display()))?;
        let connect = async {
            let channel = loop {
                match endpoint.connect().await {
                    Ok(channel) => break channel,
                    Err(_) => tokio::time::sleep(CONNECT_RETRY).await,
                }
            };
            let mut client =
                DevicePluginClient::new(channel).max_decoding_message_size(RESPONSE_BYTES_MAX);
            let options = client.get_device_plugin_options(Empty {}).await;
            Ok(Self {
                options: options.map_err(Error::Rpc)?.into_inner(),
                client,
                replaced: CancellationToken::new(),
            })
        };
        let connected = tokio::time::timeout(CONNECT_TIMEOUT, connect).await;
        connected.unwrap_or(Err(Error::Timeout(CONNECT_TIMEOUT)))
    }

    /// A plugin whose calls never return.
    #[cfg(test)]
    pub(super) fn unresponsive() -> Self {
        type Connection = std::io::Result<hyper_util::rt::TokioIo<tokio::io::DuplexStream>>;
        let connector = tower::service_fn(|_| std::future::pending::<Connection>());
        let channel = Endpoint::from_static("http://plugin").connect_with_connector_lazy(connector);
        Self {
            client: DevicePluginClient::new(channel),
            options: DevicePluginOptions::default(),
            replaced: CancellationToken::new(),
        }
    }

    /// Passes each device list to `update`, and returns why the stream ended.
    pub(super) async fn watch(&self, mut update: impl FnMut(Devices)) -> String {
        let client = self.client.clone();
        let mut client = client.max_decoding_message_size(LIST_BYTES_MAX);
        let failed = |status: &Status| format!("ListAndWatch failed: {}", describe(status));
        // Go sends the response headers with the first list, which may take long.
        let mut stream = match client.list_and_watch(Empty {}).await {
            Ok(stream) => stream.into_inner(),
            Err(status) => return failed(&status),
        };
        loop {
            match stream.message().await {
                Ok(Some(list)) => match devices(list) {
                    Ok(devices) => update(devices),
                    Err(error) => return error.to_string(),
                },
                Ok(None) => return "it ended the ListAndWatch stream".to_owned(),
                Err(status) => return failed(&status),
            }
            tokio::time::sleep(LIST_INTERVAL).await;
        }
    }

    pub(super) async fn preferred(
        &self,
        request: ContainerPreferredAllocationRequest,
    ) -> Result<Vec<String>, Error> {
        let request = PreferredAllocationRequest {
            container_requests: vec![request],
        };
        let mut client = self.client.clone();
        let response = call(client.get_preferred_allocation(request)).await?;
        let first = response.container_responses.into_iter().next();
        Ok(first.unwrap_or_default().ids)
    }

    pub(super) async fn allocate(
        &self,
        ids: Vec<String>,
    ) -> Result<ContainerAllocateResponse, Error> {
        let request = AllocateRequest {
            container_requests: vec![ContainerAllocateRequest { ids }],
        };
        let response = call(self.client.clone().allocate(request)).await?;
        let first = response.container_responses.into_iter().next();
        let first = first.ok_or(Error::EmptyResponse)?;
        validate(&first)?;
        Ok(first)
    }

    pub(super) async fn pre_start(&self, ids: Vec<String>) -> Result<(), Error> {
        let request = PreStartContainerRequest { ids };
        call(self.client.clone().pre_start_container(request)).await?;
        Ok(())
    }
}

async fn call<T>(call: impl Future<Output = Result<Response<T>, Status>>) -> Result<T, Error> {
    match tokio::time::timeout(CALL_TIMEOUT, call).await {
        Ok(Ok(response)) => Ok(response.into_inner()),
        Ok(Err(status)) => Err(Error::Rpc(status)),
        Err(_) => Err(Error::Timeout(CALL_TIMEOUT)),
    }
}

/// A gRPC error as Go prints it.
fn describe(status: &Status) -> String {
    let (code, message) = (status.code(), shorten(status.message()));
    format!("rpc error: code = {code:?} desc = {message}")
}

fn shorten(text: &str) -> String {
    text.chars().take(ERROR_CHARS_MAX).collect()
}

pub(super) fn devices(list: ListAndWatchResponse) -> Result<Devices, Error> {
    if list.devices.len() > DEVICES_MAX {
        return Err(Error::TooManyDevices);
    }
    let devices = list.devices.into_iter().map(|device| {
        if device.id.is_empty() || device.id.len() > ID_BYTES_MAX {
            return Err(Error::InvalidId);
        }
        Ok((device.id, device.health == HEALTHY))
    });
    devices.collect()
}

fn validate(response: &ContainerAllocateResponse) -> Result<(), Error> {
    for (name, value) in &response.envs {
        if name.is_empty() || name.contains(['=', '\0']) || value.contains('\0') {
            let text = format!("environment variable {name:?} cannot be set");
            return Err(Error::InvalidResponse(text));
        }
    }
    let mounts = response.mounts.iter();
    let mounts = mounts.flat_map(|it| [&it.host_path, &it.container_path]);
    let devices = response.devices.iter();
    let devices = devices.flat_map(|it| [&it.host_path, &it.container_path]);
    match (mounts.chain(devices)).find(|path| path.is_empty() || path.contains('\0')) {
        Some(path) => Err(Error::InvalidResponse(format!("{path:?} is not a path"))),
        None => Ok(()),
    }
}

//! A mock device plugin whose devices and responses tests choose.

use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::{Arc, Mutex};

use harness::DEADLINE;
use pluginapi::device::device_plugin_server::{DevicePlugin, DevicePluginServer};
use pluginapi::device::registration_client::RegistrationClient;
use pluginapi::device::*;
use tokio::net::UnixListener;
use tokio::sync::watch;
use tokio_stream::wrappers::{UnixListenerStream, WatchStream};
use tokio_stream::{Stream, StreamExt as _};
use tonic::{Request, Response, Status};

pub(crate) const RESOURCE: &str = "example.test/gpu";

#[derive(Clone)]
pub(crate) struct Plugin {
    directory: PathBuf,
    /// `None` ends the stream.
    devices: watch::Sender<Option<Vec<Device>>>,
    calls: Arc<Mutex<Vec<String>>>,
}

impl Plugin {
    /// A plugin for the kubelet with this root directory. It prefers the devices that sort last, and fails to allocate
    /// the device `broken`.
    pub(crate) fn new(root_dir: &Path) -> Self {
        Self {
            directory: root_dir.join("device-plugins"),
            devices: watch::Sender::new(None),
            calls: Arc::default(),
        }
    }

    /// Lists the devices, each with its health.
    pub(crate) fn list(&self, devices: &[(&str, &str)]) {
        let devices = devices.iter().map(|(id, health)| Device {
            id: (*id).to_owned(),
            health: (*health).to_owned(),
        });
        self.devices.send_replace(Some(devices.collect()));
    }

    pub(crate) fn disconnect(&self) {
        self.devices.send_replace(None);
    }

    /// Waits for the kubelet, serves a new socket, and registers it.
    pub(crate) async fn register(&self, endpoint: &str) {
        let socket = self.directory.join(KUBELET_SOCKET);
        let address = format!("unix://{}", socket.display());
        let connect = async || RegistrationClient::connect(address.clone()).await;
        assert!(harness::eventually_async(DEADLINE, async || connect().await.is_ok()).await);
        let listener = UnixListener::bind(self.directory.join(endpoint)).unwrap();
        let serving = tonic::transport::Server::builder()
            .add_service(DevicePluginServer::new(self.clone()))
            .serve_with_incoming(UnixListenerStream::new(listener));
        tokio::spawn(serving);
        let request = RegisterRequest {
            version: VERSION.to_owned(),
            endpoint: endpoint.to_owned(),
            resource_name: RESOURCE.to_owned(),
        };
        connect().await.unwrap().register(request).await.unwrap();
    }

    /// The calls of Allocate and PreStartContainer since the last time.
    pub(crate) fn take_calls(&self) -> Vec<String> {
        std::mem::take(&mut self.calls.lock().unwrap())
    }

    fn record(&self, method: &str, ids: &[String]) {
        let call = format!("{method} {}", ids.join(","));
        self.calls.lock().unwrap().push(call);
    }
}

type Reply<T> = Result<Response<T>, Status>;

#[tonic::async_trait]
impl DevicePlugin for Plugin {
    async fn get_device_plugin_options(&self, _: Request<Empty>) -> Reply<DevicePluginOptions> {
        Ok(Response::new(DevicePluginOptions {
            pre_start_required: true,
            get_preferred_allocation_available: true,
        }))
    }

    type ListAndWatchStream =
        Pin<Box<dyn Stream<Item = Result<ListAndWatchResponse, Status>> + Send>>;

    async fn list_and_watch(&self, _: Request<Empty>) -> Reply<Self::ListAndWatchStream> {
        let lists = WatchStream::new(self.devices.subscribe());
        let lists = lists.map_while(|devices| Some(ListAndWatchResponse { devices: devices? }));
        Ok(Response::new(Box::pin(lists.map(Ok))))
    }

    async fn get_preferred_allocation(
        &self,
        request: Request<PreferredAllocationRequest>,
    ) -> Reply<PreferredAllocationResponse> {
        let request = request.into_inner().container_requests.remove(0);
        let mut ids = request.available_ids;
        ids.sort_by(|one, other| other.cmp(one));
        Ok(Response::new(PreferredAllocationResponse {
            container_responses: vec![ContainerPreferredAllocationResponse { ids }],
        }))
    }

    async fn allocate(&self, request: Request<AllocateRequest>) -> Reply<AllocateResponse> {
        let ids = request.into_inner().container_requests.remove(0).ids;
        self.record("Allocate", &ids);
        if ids == ["broken"] {
            return Err(Status::internal("fell off the bus"));
        }
        let pair = |key: &str, value: &str| (key.to_owned(), value.to_owned());
        let response = ContainerAllocateResponse {
            envs: [pair("GPUS", &ids.join(",")), pair("MODE", "plugin")].into(),
            annotations: [pair("example.test/gpu", "yes")].into(),
            mounts: vec![Mount {
                container_path: "/driver".to_owned(),
                host_path: "/opt/driver".to_owned(),
                read_only: true,
            }],
            devices: vec![DeviceSpec {
                container_path: "/dev/gpu".to_owned(),
                host_path: "/dev/null".to_owned(),
                permissions: "rw".to_owned(),
            }],
            cdi_devices: vec![CdiDevice {
                name: "example.test/gpu=all".to_owned(),
            }],
        };
        Ok(Response::new(AllocateResponse {
            container_responses: vec![response],
        }))
    }

    async fn pre_start_container(
        &self,
        request: Request<PreStartContainerRequest>,
    ) -> Reply<Empty> {
        self.record("PreStart", &request.into_inner().ids);
        Ok(Response::new(Empty {}))
    }
}

//! A CSI driver with its registrar. It publishes bind mounts of one directory, records its calls, and misbehaves on
//! request.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};

use harness::DEADLINE;
use pluginapi::csi::node_server::{Node, NodeServer};
use pluginapi::csi::node_service_capability::{Rpc, rpc::Type};
use pluginapi::csi::volume_capability::AccessType;
use pluginapi::csi::{self as csi, NodePublishVolumeRequest, NodeStageVolumeRequest};
use pluginapi::registration::registration_server::{Registration, RegistrationServer};
use pluginapi::registration::{
    InfoRequest, PluginInfo, RegistrationStatus, RegistrationStatusResponse,
};
use tokio::net::UnixListener;
use tokio_stream::wrappers::UnixListenerStream;
use tonic::{Request, Response, Status};

pub(crate) const NAME: &str = "csi.example";

#[derive(Clone)]
pub(crate) struct Driver {
    /// The content of every volume.
    pub(crate) data: PathBuf,
    pub(crate) socket: PathBuf,
    info: PluginInfo,
    state: Arc<Mutex<State>>,
    /// `NodePublishVolume` of a volume with the attribute `hang` waits for this.
    pub(crate) call_lock: Arc<tokio::sync::Mutex<()>>,
}

#[derive(Default)]
pub(crate) struct State {
    pub(crate) capabilities: Vec<Type>,
    /// Whether `NodeUnpublishVolume` reports success without unmounting.
    pub(crate) lies: bool,
    /// Whether `NodeUnpublishVolume` waits for `call_lock`.
    pub(crate) hangs_in_unpublish: bool,
    /// The calls that change something.
    pub(crate) calls: Vec<&'static str>,
    pub(crate) statuses: Vec<RegistrationStatus>,
    pub(crate) staged: NodeStageVolumeRequest,
    pub(crate) published: NodePublishVolumeRequest,
    pub(crate) expanded: csi::NodeExpandVolumeRequest,
}

impl Driver {
    /// Starts a plugin that knows the kubelet's directory as `root`, and waits until it has a registration status.
    pub(crate) fn start(root: &Path, kind: &str, name: &str, capabilities: &[Type]) -> Self {
        let socket = root.join(format!("plugins_registry/{}.sock", rand::random::<u32>()));
        let driver = Self {
            data: root.with_file_name("data"),
            info: PluginInfo {
                r#type: kind.to_owned(),
                name: name.to_owned(),
                endpoint: socket.display().to_string(),
                supported_versions: vec!["1.0.0".to_owned()],
            },
            socket,
            state: Arc::default(),
            call_lock: Arc::default(),
        };
        driver.state().capabilities = capabilities.to_vec();
        fs::create_dir_all(&driver.data).unwrap();
        fs::create_dir_all(root.join("plugins_registry")).unwrap();
        let incoming = UnixListenerStream::new(UnixListener::bind(&driver.socket).unwrap());
        let serving = tonic::transport::Server::builder()
            .add_service(RegistrationServer::new(driver.clone()))
            .add_service(NodeServer::new(driver.clone()))
            .serve_with_incoming(incoming);
        tokio::spawn(serving);
        driver.until(|state| !state.statuses.is_empty());
        driver
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    pub(crate) fn until(&self, predicate: impl Fn(&State) -> bool) {
        let predicate = harness::eventually(DEADLINE, || predicate(&self.state()));
        assert!(predicate, "{:?}", self.state().calls);
    }

    fn record(&self, call: &'static str) -> MutexGuard<'_, State> {
        let mut state = self.state();
        state.calls.push(call);
        state
    }
}

type Reply<T> = Result<Response<T>, Status>;

fn done<T: Default>() -> Reply<T> {
    Ok(Response::new(T::default()))
}

#[tonic::async_trait]
impl Registration for Driver {
    async fn get_info(&self, _: Request<InfoRequest>) -> Reply<PluginInfo> {
        Ok(Response::new(self.info.clone()))
    }

    async fn notify_registration_status(
        &self,
        status: Request<RegistrationStatus>,
    ) -> Reply<RegistrationStatusResponse> {
        self.state().statuses.push(status.into_inner());
        done()
    }
}

#[tonic::async_trait]
impl Node for Driver {
    async fn node_get_info(
        &self,
        _: Request<csi::NodeGetInfoRequest>,
    ) -> Reply<csi::NodeGetInfoResponse> {
        let segments = BTreeMap::from([("csi.example/rack".to_owned(), "r1".to_owned())]);
        Ok(Response::new(csi::NodeGetInfoResponse {
            node_id: "id-1".to_owned(),
            max_volumes_per_node: 7,
            accessible_topology: Some(csi::Topology { segments }),
        }))
    }

    async fn node_get_capabilities(
        &self,
        _: Request<csi::NodeGetCapabilitiesRequest>,
    ) -> Reply<csi::NodeGetCapabilitiesResponse> {
        let capability = |kind: &Type| csi::NodeServiceCapability {
            rpc: Some(Rpc {
                r#type: (*kind).into(),
            }),
        };
        let capabilities = self.state().capabilities.iter().map(capability).collect();
        Ok(Response::new(csi::NodeGetCapabilitiesResponse {
            capabilities,
        }))
    }

    async fn node_stage_volume(
        &self,
        request: Request<NodeStageVolumeRequest>,
    ) -> Reply<csi::NodeStageVolumeResponse> {
        self.record("stage").staged = request.into_inner();
        done()
    }

    async fn node_unstage_volume(
        &self,
        _: Request<csi::NodeUnstageVolumeRequest>,
    ) -> Reply<csi::NodeUnstageVolumeResponse> {
        drop(self.record("unstage"));
        done()
    }

    async fn node_publish_volume(
        &self,
        request: Request<NodePublishVolumeRequest>,
    ) -> Reply<csi::NodePublishVolumeResponse> {
        let request = request.into_inner();
        self.record("publish").published = request.clone();
        if request.volume_context.contains_key("hang") {
            drop(self.call_lock.lock().await);
        }
        if request.volume_context.contains_key("refuse") {
            return Err(Status::not_found("no such volume"));
        }
        let target = Path::new(&request.target_path);
        if let Some(AccessType::Block(_)) = request.volume_capability.unwrap().access_type {
            fs::write(target, "").unwrap();
        } else if fs::create_dir(target).is_ok() {
            rustix::mount::mount_bind(&self.data, target).unwrap();
        }
        done()
    }

    async fn node_unpublish_volume(
        &self,
        request: Request<csi::NodeUnpublishVolumeRequest>,
    ) -> Reply<csi::NodeUnpublishVolumeResponse> {
        if self.record("unpublish").hangs_in_unpublish {
            drop(self.call_lock.lock().await);
        }
        if !self.state().lies {
            sys::mount::detach(Path::new(&request.get_ref().target_path)).unwrap();
        }
        done()
    }

    async fn node_expand_volume(
        &self,
        request: Request<csi::NodeExpandVolumeRequest>,
    ) -> Reply<csi::NodeExpandVolumeResponse> {
        self.record("expand").expanded = request.into_inner();
        done()
    }
}

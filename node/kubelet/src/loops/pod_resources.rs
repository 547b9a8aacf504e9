//! The PodResources API on `pod-resources/kubelet.sock`, from which GPU exporters and network plugins learn which
//! containers have which devices.

use std::fs;
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::Path;
use std::sync::Arc;

use h2_authority::Lenient;
use hyper::server::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo};
use hyper_util::service::TowerToHyperService;
use k8s_openapi::api::core::v1::Pod;
use pluginapi::device::KUBELET_SOCKET;
use pluginapi::pod_resources::pod_resources_lister_server::{
    PodResourcesLister, PodResourcesListerServer,
};
use pluginapi::pod_resources::{
    AllocatableResponse, ContainerResources, Empty, GetRequest, GetResponse, ListResponse,
    PodResources,
};
use tokio::net::UnixListener;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status};
use tower::ServiceExt as _;

use crate::base::pod::{Kind, PodExt as _};
use crate::base::pods::Pods as _;
use crate::state::shared::Shared;

const REQUEST_BYTES_MAX: usize = 4096;
const STREAMS_MAX: u32 = 16;

/// Serves the API for as long as it is polled.
pub(crate) async fn serve(shared: &Arc<Shared>) {
    let path = shared.config.root_dir.join("pod-resources");
    let listener = match listen(&path) {
        Ok(listener) => listener,
        Err(error) => {
            tracing::warn!(path = %path.display(), %error, "failed to serve the PodResources API");
            return std::future::pending().await;
        }
    };
    let stop = CancellationToken::new();
    let _guard = stop.clone().drop_guard();
    let service = PodResourcesListerServer::new(Lister(shared.clone()))
        .max_decoding_message_size(REQUEST_BYTES_MAX)
        .map_request(as_v1);
    loop {
        let (socket, _) = osutil::open_files::accept("pod-resources", || listener.accept()).await;
        let socket = TokioIo::new(Lenient::new(socket, bytes::BytesMut::new()));
        let connection = http2::Builder::new(TokioExecutor::new())
            .max_concurrent_streams(STREAMS_MAX)
            .serve_connection(socket, TowerToHyperService::new(service.clone()));
        tokio::spawn(stop.clone().run_until_cancelled_owned(connection));
    }
}

fn listen(path: &Path) -> io::Result<UnixListener> {
    fs::DirBuilder::new()
        .recursive(true)
        .mode(0o750)
        .create(path)?;
    // The directory's own path can be too long for a socket.
    let directory = fs::File::open(path)?;
    let socket = beneath::path_of(&directory).join(KUBELET_SOCKET);
    match fs::remove_file(&socket) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => UnixListener::bind(socket),
    }
}

/// The only call of `v1alpha1` has a subset of the fields of `v1`.
fn as_v1(
    mut request: http::Request<hyper::body::Incoming>,
) -> http::Request<hyper::body::Incoming> {
    if request.uri().path() == "/v1alpha1.PodResourcesLister/List" {
        *request.uri_mut() = http::Uri::from_static("/v1.PodResourcesLister/List");
    }
    request
}

struct Lister(Arc<Shared>);

#[tonic::async_trait]
impl PodResourcesLister for Lister {
    async fn list(&self, _: Request<Empty>) -> Result<Response<ListResponse>, Status> {
        let pods = self.0.table.all();
        let active = pods.iter().filter(|pod| !pod.is_terminal());
        let pod_resources = active.map(|pod| self.describe(pod)).collect();
        Ok(Response::new(ListResponse { pod_resources }))
    }

    async fn get(&self, request: Request<GetRequest>) -> Result<Response<GetResponse>, Status> {
        let GetRequest {
            pod_name,
            pod_namespace,
        } = request.into_inner();
        let Some(pod) = self.0.table.get(&pod_namespace, &pod_name) else {
            return Err(Status::unknown(format!(
                "pod {pod_name} in namespace {pod_namespace} not found"
            )));
        };
        let pod_resources = Some(self.describe(&pod));
        Ok(Response::new(GetResponse { pod_resources }))
    }

    async fn get_allocatable_resources(
        &self,
        _: Request<Empty>,
    ) -> Result<Response<AllocatableResponse>, Status> {
        let devices = self.0.devices.allocatable();
        Ok(Response::new(AllocatableResponse { devices }))
    }
}

impl Lister {
    fn describe(&self, pod: &Pod) -> PodResources {
        let mut containers = Vec::new();
        for member in pod.members() {
            let name = &member.container.name;
            // An init container passes its devices on.
            if matches!(member.kind, Kind::Sidecar | Kind::Regular) {
                containers.push(ContainerResources {
                    name: name.clone(),
                    devices: self.0.devices.of_container(pod.uid(), name),
                    dynamic_resources: self.0.claims.of_container(pod, name),
                });
            }
        }
        PodResources {
            name: pod.name().to_owned(),
            namespace: pod.namespace().to_owned(),
            containers,
        }
    }
}

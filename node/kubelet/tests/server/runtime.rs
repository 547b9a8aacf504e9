//! A fake CRI runtime with one container, whose commands run as host processes.

use std::collections::HashMap;
use std::convert::Infallible;
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::Arc;

use bytes::Bytes;
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use proto::cri::image_service_server::{ImageService, ImageServiceServer};
use proto::cri::runtime_service_server::{RuntimeService, RuntimeServiceServer};
use proto::cri::*;
use streams::server::{self, End, Forwards, Session, Wanted};
use tokio::io::AsyncWriteExt as _;
use tokio::net::{TcpListener, TcpStream};
use tokio::process::Command;
use tokio_stream::wrappers::TcpListenerStream;
use tonic::transport::{Channel, Endpoint, Server};
use tonic::{Request, Response, Status};

/// The id of its container.
pub(crate) const CONTAINER: &str = "c0ffee";
/// The ID of that container's sandbox.
const SANDBOX: &str = "5a4db0";

/// The request behind a streaming URL.
#[derive(Clone)]
enum RecordedCall {
    Exec(ExecRequest),
    Attach(AttachRequest),
    Forward,
}

#[derive(Clone)]
struct Fake {
    log: PathBuf,
    uid: String,
    address: String,
    recorded: Arc<Mutex<HashMap<String, RecordedCall>>>,
}

/// Starts the runtime; `uid` is its pod's UID.
pub(crate) async fn start(log: PathBuf, uid: String) -> Channel {
    let streaming = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let fake = Fake {
        log,
        uid,
        address: streaming.local_addr().unwrap().to_string(),
        recorded: Arc::default(),
    };
    let serving = fake.clone();
    tokio::spawn(async move {
        while let Ok((socket, _)) = streaming.accept().await {
            let fake = serving.clone();
            let service = service_fn(move |request| {
                let response = fake.stream(request);
                async move { Ok::<_, Infallible>(response) }
            });
            let connection = http1::Builder::new().serve_connection(TokioIo::new(socket), service);
            tokio::spawn(connection.with_upgrades());
        }
    });
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = format!("http://{}", listener.local_addr().unwrap());
    let server = Server::builder()
        .add_service(RuntimeServiceServer::new(fake.clone()))
        .add_service(ImageServiceServer::new(fake));
    tokio::spawn(server.serve_with_incoming(TcpListenerStream::new(listener)));
    Endpoint::from_shared(address).unwrap().connect_lazy()
}

impl Fake {
    /// Stores a request, and returns its streaming URL.
    fn url(&self, recorded: RecordedCall) -> String {
        let mut all = self.recorded.lock();
        let path = format!("/{}", all.len());
        all.insert(path.clone(), recorded);
        format!("http://{}{path}", self.address)
    }

    fn stream(&self, request: http::Request<Incoming>) -> http::Response<Full<Bytes>> {
        let (mut parts, _) = request.into_parts();
        let recorded = self.recorded.lock().get(parts.uri.path()).cloned();
        let (command, wanted) = match recorded.unwrap() {
            RecordedCall::Exec(it) => (
                it.cmd,
                Wanted {
                    stdin: it.stdin,
                    stdout: it.stdout,
                    stderr: it.stderr,
                    tty: it.tty,
                },
            ),
            RecordedCall::Attach(it) => (
                ["sh", "-c", "echo attached; cat"].map(str::to_owned).into(),
                Wanted {
                    stdin: it.stdin,
                    stdout: it.stdout,
                    stderr: it.stderr,
                    tty: it.tty,
                },
            ),
            RecordedCall::Forward => match server::forward(&mut parts, &[]) {
                Ok((response, forwards)) => {
                    tokio::spawn(async move { forward(forwards.await.unwrap()).await });
                    return response;
                }
                Err(rejection) => return rejection.response(),
            },
        };
        match server::exec(&mut parts, wanted) {
            Ok((response, session)) => {
                tokio::spawn(async move { run(session.await.unwrap(), &command).await });
                response
            }
            Err(rejection) => rejection.response(),
        }
    }
}

async fn run(session: Session, command: &[String]) {
    let mut child = Command::new(&command[0])
        .args(&command[1..])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let mut input = child.stdin.take().unwrap();
    if let Some(mut stdin) = session.stdin {
        tokio::spawn(async move {
            // The command may exit without reading all its input.
            let _ = tokio::io::copy(&mut stdin, &mut input).await;
            let _ = input.shutdown().await;
        });
    }
    let (mut out, mut errors) = (child.stdout.take().unwrap(), child.stderr.take().unwrap());
    let stdout = async {
        if let Some(mut to) = session.stdout {
            tokio::io::copy(&mut out, &mut to).await.unwrap();
        }
    };
    let stderr = async {
        if let Some(mut to) = session.stderr {
            tokio::io::copy(&mut errors, &mut to).await.unwrap();
        }
    };
    tokio::join!(stdout, stderr);
    let code = child.wait().await.unwrap().code().unwrap();
    session.ending.finish(End::Exited(code)).await;
}

async fn forward(mut forwards: Forwards) {
    while let Some(mut forward) = forwards.next().await {
        tokio::spawn(async move {
            match TcpStream::connect(("127.0.0.1", forward.port)).await {
                Ok(mut socket) => {
                    let _ = tokio::io::copy_bidirectional(&mut forward.data, &mut socket).await;
                }
                Err(error) => {
                    let _ = forward.errors.write_all(error.to_string().as_bytes()).await;
                }
            }
        });
    }
}

/// Implements the service with the given methods; the others return `Unimplemented`.
macro_rules! service {
    ($service:ident { $($done:tt)* } refuses { $($name:ident($request:ident) -> $response:ident;)* }) => {
        #[tonic::async_trait]
        impl $service for Fake {
            $($done)*
            $(async fn $name(&self, _: Request<$request>) -> Result<Response<$response>, Status> {
                Err(Status::unimplemented(stringify!($name)))
            })*
        }
    };
}

service! {
    RuntimeService {
        async fn exec(&self, request: Request<ExecRequest>) -> Result<Response<ExecResponse>, Status> {
            let url = self.url(RecordedCall::Exec(request.into_inner()));
            Ok(Response::new(ExecResponse { url }))
        }

        async fn attach(&self, request: Request<AttachRequest>) -> Result<Response<AttachResponse>, Status> {
            let url = self.url(RecordedCall::Attach(request.into_inner()));
            Ok(Response::new(AttachResponse { url }))
        }

        async fn port_forward(
            &self,
            request: Request<PortForwardRequest>,
        ) -> Result<Response<PortForwardResponse>, Status> {
            assert_eq!(request.into_inner().pod_sandbox_id, SANDBOX);
            let url = self.url(RecordedCall::Forward);
            Ok(Response::new(PortForwardResponse { url }))
        }

        async fn exec_sync(
            &self,
            request: Request<ExecSyncRequest>,
        ) -> Result<Response<ExecSyncResponse>, Status> {
            let command = request.into_inner().cmd;
            let output = Command::new(&command[0]).args(&command[1..]).output().await?;
            Ok(Response::new(ExecSyncResponse {
                stdout: output.stdout.into(),
                stderr: output.stderr.into(),
                exit_code: output.status.code().unwrap(),
            }))
        }

        async fn container_status(
            &self,
            request: Request<ContainerStatusRequest>,
        ) -> Result<Response<ContainerStatusResponse>, Status> {
            if request.into_inner().container_id != CONTAINER {
                return Err(Status::not_found("no such container"));
            }
            let status = ContainerStatus {
                state: ContainerState::ContainerRunning.into(),
                log_path: self.log.display().to_string(),
                ..ContainerStatus::default()
            };
            Ok(Response::new(ContainerStatusResponse {
                status: Some(status),
                ..ContainerStatusResponse::default()
            }))
        }

        async fn list_pod_sandbox(
            &self,
            request: Request<ListPodSandboxRequest>,
        ) -> Result<Response<ListPodSandboxResponse>, Status> {
            let labels = request.into_inner().filter.unwrap().label_selector;
            let is_match = labels["io.kubernetes.pod.uid"] == self.uid;
            let sandbox = PodSandbox {
                id: SANDBOX.to_owned(),
                ..PodSandbox::default()
            };
            let items = is_match.then_some(sandbox).into_iter().collect();
            Ok(Response::new(ListPodSandboxResponse { items }))
        }

        async fn list_pod_sandbox_stats(
            &self,
            _: Request<ListPodSandboxStatsRequest>,
        ) -> Result<Response<ListPodSandboxStatsResponse>, Status> {
            let value = |value| Some(UInt64Value { value });
            let cpu = CpuUsage {
                timestamp: 1_700_000_000_000_000_000,
                usage_core_nano_seconds: value(2_000_000_000),
                ..CpuUsage::default()
            };
            let metadata = PodSandboxMetadata {
                name: "web".to_owned(),
                namespace: "default".to_owned(),
                uid: self.uid.clone(),
                attempt: 0,
            };
            let stats = PodSandboxStats {
                attributes: Some(PodSandboxAttributes {
                    metadata: Some(metadata),
                    ..PodSandboxAttributes::default()
                }),
                linux: Some(LinuxPodSandboxStats {
                    cpu: Some(cpu),
                    ..LinuxPodSandboxStats::default()
                }),
            };
            Ok(Response::new(ListPodSandboxStatsResponse { stats: vec![stats] }))
        }

        type GetContainerEventsStream = tokio_stream::Empty<Result<ContainerEventResponse, Status>>;
    } refuses {
        get_container_events(GetEventsRequest) -> Events;
        version(VersionRequest) -> VersionResponse;
        run_pod_sandbox(RunPodSandboxRequest) -> RunPodSandboxResponse;
        stop_pod_sandbox(StopPodSandboxRequest) -> StopPodSandboxResponse;
        remove_pod_sandbox(RemovePodSandboxRequest) -> RemovePodSandboxResponse;
        pod_sandbox_status(PodSandboxStatusRequest) -> PodSandboxStatusResponse;
        create_container(CreateContainerRequest) -> CreateContainerResponse;
        start_container(StartContainerRequest) -> StartContainerResponse;
        stop_container(StopContainerRequest) -> StopContainerResponse;
        remove_container(RemoveContainerRequest) -> RemoveContainerResponse;
        list_containers(ListContainersRequest) -> ListContainersResponse;
        update_container_resources(UpdateContainerResourcesRequest) -> UpdateContainerResourcesResponse;
        reopen_container_log(ReopenContainerLogRequest) -> ReopenContainerLogResponse;
        container_stats(ContainerStatsRequest) -> ContainerStatsResponse;
        list_container_stats(ListContainerStatsRequest) -> ListContainerStatsResponse;
        pod_sandbox_stats(PodSandboxStatsRequest) -> PodSandboxStatsResponse;
        update_runtime_config(UpdateRuntimeConfigRequest) -> UpdateRuntimeConfigResponse;
        status(StatusRequest) -> StatusResponse;
        list_metric_descriptors(ListMetricDescriptorsRequest) -> ListMetricDescriptorsResponse;
        list_pod_sandbox_metrics(ListPodSandboxMetricsRequest) -> ListPodSandboxMetricsResponse;
        runtime_config(RuntimeConfigRequest) -> RuntimeConfigResponse;
    }
}

/// An empty event stream.
type Events = tokio_stream::Empty<Result<ContainerEventResponse, Status>>;

service! {
    ImageService {} refuses {
        list_images(ListImagesRequest) -> ListImagesResponse;
        image_status(ImageStatusRequest) -> ImageStatusResponse;
        pull_image(PullImageRequest) -> PullImageResponse;
        remove_image(RemoveImageRequest) -> RemoveImageResponse;
        image_fs_info(ImageFsInfoRequest) -> ImageFsInfoResponse;
    }
}

//! A fake CRI runtime that only tracks state. Tests decide when containers exit.

use std::collections::BTreeMap;
use std::path::Path;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::time::SystemTime;

use proto::cri;
use proto::cri::image_service_server::{ImageService, ImageServiceServer};
use proto::cri::runtime_service_server::{RuntimeService, RuntimeServiceServer};
use tokio::net::UnixListener;
use tokio::sync::broadcast;
use tokio_stream::wrappers::{BroadcastStream, UnixListenerStream};
use tokio_stream::{Stream, StreamExt as _};
use tonic::{Request, Response, Status};

#[derive(Clone)]
pub(crate) struct Runtime {
    books: Arc<Mutex<Books>>,
    events: broadcast::Sender<cri::ContainerEventResponse>,
    endpoint: String,
    /// Held while a sandbox is created or a container is stopped.
    door: Arc<tokio::sync::Mutex<()>>,
}

#[derive(Default)]
struct Books {
    made: usize,
    asked: usize,
    /// The results of execs, by command. Others succeed.
    results: BTreeMap<String, Result<i32, Status>>,
    /// The commands of execs, and `stop <name>` for each request to stop a container.
    calls: Vec<String>,
    sandboxes: BTreeMap<String, cri::PodSandboxStatus>,
    containers: BTreeMap<String, Container>,
}

struct Container {
    sandbox: String,
    config: cri::ContainerConfig,
    status: cri::ContainerStatus,
}

fn now() -> i64 {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
    i64::try_from(now.unwrap().as_nanos()).unwrap()
}

impl Runtime {
    pub(crate) fn start(socket: &Path) -> Self {
        let runtime = Self {
            books: Arc::default(),
            events: broadcast::Sender::new(100),
            endpoint: format!("unix://{}", socket.display()),
            door: Arc::default(),
        };
        let incoming = UnixListenerStream::new(UnixListener::bind(socket).unwrap());
        let serving = tonic::transport::Server::builder()
            .add_service(RuntimeServiceServer::new(runtime.clone()))
            .add_service(ImageServiceServer::new(runtime.clone()))
            .serve_with_incoming(incoming);
        tokio::spawn(serving);
        runtime
    }

    pub(crate) fn endpoint(&self) -> &str {
        &self.endpoint
    }

    /// Whether no pod and no container is left.
    pub(crate) fn is_empty(&self) -> bool {
        let books = self.books.lock().unwrap();
        books.sandboxes.is_empty() && books.containers.is_empty()
    }

    /// Whether all sandboxes, and with them their containers, are stopped.
    pub(crate) fn is_stopped(&self) -> bool {
        let books = self.books.lock().unwrap();
        let mut all = books.sandboxes.values();
        all.all(|one| one.state() == cri::PodSandboxState::SandboxNotready)
    }

    /// Blocks `RunPodSandbox` and `StopContainer` until the guard is dropped.
    pub(crate) async fn hold(&self) -> tokio::sync::OwnedMutexGuard<()> {
        self.door.clone().lock_owned().await
    }

    /// The number of `RunPodSandbox` calls.
    pub(crate) fn asked(&self) -> usize {
        self.books.lock().unwrap().asked
    }

    /// The number of sandboxes and containers created.
    pub(crate) fn made(&self) -> usize {
        self.books.lock().unwrap().made
    }

    /// The config of the named container's newest instance.
    pub(crate) fn config(&self, name: &str) -> cri::ContainerConfig {
        let books = self.books.lock().unwrap();
        let mut all = books.containers.values().rev();
        all.find(|one| one.config.metadata.as_ref().unwrap().name == name)
            .unwrap()
            .config
            .clone()
    }

    pub(crate) fn set_result(&self, command: &str, result: Result<i32, Status>) {
        self.books
            .lock()
            .unwrap()
            .results
            .insert(command.to_owned(), result);
    }

    pub(crate) fn calls(&self) -> Vec<String> {
        self.books.lock().unwrap().calls.clone()
    }

    /// Makes the named container exit.
    pub(crate) fn exit(&self, name: &str, code: i32) {
        let id = {
            let books = self.books.lock().unwrap();
            let mut all = books.containers.iter();
            let found = all.find(|(_, one)| {
                let is_named = one.config.metadata.as_ref().unwrap().name == name;
                is_named && one.status.state() == cri::ContainerState::ContainerRunning
            });
            found.unwrap().0.clone()
        };
        self.end(&id, code);
    }

    async fn make(&self, config: cri::PodSandboxConfig) -> Answer<cri::RunPodSandboxResponse> {
        let _door = self.door.lock().await;
        let mut books = self.books.lock().unwrap();
        books.made += 1;
        let id = format!("sandbox{}", books.made);
        let status = cri::PodSandboxStatus {
            id: id.clone(),
            metadata: config.metadata,
            created_at: now(),
            network: Some(cri::PodSandboxNetworkStatus {
                ip: format!("10.0.0.{}", books.made),
                additional_ips: Vec::new(),
            }),
            labels: config.labels,
            ..cri::PodSandboxStatus::default()
        };
        books.sandboxes.insert(id.clone(), status);
        ok(cri::RunPodSandboxResponse { pod_sandbox_id: id })
    }

    fn end(&self, id: &str, code: i32) {
        let mut books = self.books.lock().unwrap();
        let Some(container) = books.containers.get_mut(id) else {
            return;
        };
        let status = &mut container.status;
        if status.state() == cri::ContainerState::ContainerExited {
            return;
        }
        status.set_state(cri::ContainerState::ContainerExited);
        status.finished_at = now();
        status.exit_code = code;
        status.reason = if code == 0 { "Completed" } else { "Error" }.to_owned();
        let sandbox = container.sandbox.clone();
        let event = cri::ContainerEventResponse {
            container_id: id.to_owned(),
            pod_sandbox_status: books.sandboxes.get(&sandbox).cloned(),
            ..cri::ContainerEventResponse::default()
        };
        // There may be no subscriber.
        let _ = self.events.send(event);
    }
}

type Answer<T> = Result<Response<T>, Status>;

fn ok<T>(answer: T) -> Answer<T> {
    Ok(Response::new(answer))
}

fn has(
    labels: &std::collections::HashMap<String, String>,
    selector: &std::collections::HashMap<String, String>,
) -> bool {
    selector
        .iter()
        .all(|(key, value)| labels.get(key) == Some(value))
}

/// Stubs for the methods that the kubelet does not call here, in the form that `async_trait` generates.
macro_rules! absent {
    ($($name:ident($request:ident) -> $answer:ident;)*) => {
        $(fn $name<'a, 'b>(
            &'a self,
            _: Request<cri::$request>,
        ) -> Pin<Box<dyn Future<Output = Answer<cri::$answer>> + Send + 'b>>
        where
            'a: 'b,
            Self: 'b,
        {
            Box::pin(async { Err(Status::unimplemented(stringify!($name))) })
        })*
    };
}

#[tonic::async_trait]
impl RuntimeService for Runtime {
    async fn version(&self, _: Request<cri::VersionRequest>) -> Answer<cri::VersionResponse> {
        ok(cri::VersionResponse {
            runtime_name: "fake".to_owned(),
            runtime_version: "1".to_owned(),
            ..cri::VersionResponse::default()
        })
    }

    async fn status(&self, _: Request<cri::StatusRequest>) -> Answer<cri::StatusResponse> {
        let conditions = ["RuntimeReady", "NetworkReady"].map(|kind| cri::RuntimeCondition {
            r#type: kind.to_owned(),
            status: true,
            ..cri::RuntimeCondition::default()
        });
        ok(cri::StatusResponse {
            status: Some(cri::RuntimeStatus {
                conditions: conditions.into(),
            }),
            ..cri::StatusResponse::default()
        })
    }

    async fn run_pod_sandbox(
        &self,
        request: Request<cri::RunPodSandboxRequest>,
    ) -> Answer<cri::RunPodSandboxResponse> {
        let config = request.into_inner().config.unwrap();
        self.books.lock().unwrap().asked += 1;
        // Like a real runtime, complete the call even if the kubelet cancels it.
        let runtime = self.clone();
        tokio::spawn(async move { runtime.make(config).await })
            .await
            .unwrap()
    }

    async fn stop_pod_sandbox(
        &self,
        request: Request<cri::StopPodSandboxRequest>,
    ) -> Answer<cri::StopPodSandboxResponse> {
        let id = request.into_inner().pod_sandbox_id;
        let inside: Vec<String> = {
            let mut books = self.books.lock().unwrap();
            if let Some(sandbox) = books.sandboxes.get_mut(&id) {
                sandbox.set_state(cri::PodSandboxState::SandboxNotready);
            }
            let containers = books.containers.iter();
            let inside = containers.filter(|(_, one)| one.sandbox == id);
            inside.map(|(id, _)| id.clone()).collect()
        };
        inside.iter().for_each(|id| self.end(id, 137));
        ok(cri::StopPodSandboxResponse {})
    }

    async fn remove_pod_sandbox(
        &self,
        request: Request<cri::RemovePodSandboxRequest>,
    ) -> Answer<cri::RemovePodSandboxResponse> {
        let id = request.into_inner().pod_sandbox_id;
        let mut books = self.books.lock().unwrap();
        books.sandboxes.remove(&id);
        books.containers.retain(|_, one| one.sandbox != id);
        ok(cri::RemovePodSandboxResponse {})
    }

    async fn pod_sandbox_status(
        &self,
        request: Request<cri::PodSandboxStatusRequest>,
    ) -> Answer<cri::PodSandboxStatusResponse> {
        let id = request.into_inner().pod_sandbox_id;
        let books = self.books.lock().unwrap();
        let status = books.sandboxes.get(&id).cloned();
        ok(cri::PodSandboxStatusResponse {
            status: Some(status.ok_or_else(|| Status::not_found(id))?),
            ..cri::PodSandboxStatusResponse::default()
        })
    }

    async fn list_pod_sandbox(
        &self,
        request: Request<cri::ListPodSandboxRequest>,
    ) -> Answer<cri::ListPodSandboxResponse> {
        let selector = request
            .into_inner()
            .filter
            .unwrap_or_default()
            .label_selector;
        let books = self.books.lock().unwrap();
        let all = books
            .sandboxes
            .values()
            .filter(|one| has(&one.labels, &selector));
        ok(cri::ListPodSandboxResponse {
            items: all
                .map(|one| cri::PodSandbox {
                    id: one.id.clone(),
                    state: one.state,
                    labels: one.labels.clone(),
                    ..cri::PodSandbox::default()
                })
                .collect(),
        })
    }

    async fn create_container(
        &self,
        request: Request<cri::CreateContainerRequest>,
    ) -> Answer<cri::CreateContainerResponse> {
        let request = request.into_inner();
        let config = request.config.unwrap();
        let mut books = self.books.lock().unwrap();
        books.made += 1;
        let id = format!("container{:03}", books.made);
        let status = cri::ContainerStatus {
            id: id.clone(),
            metadata: config.metadata.clone(),
            created_at: now(),
            image: config.image.clone(),
            image_ref: "nginx@sha256:1".to_owned(),
            labels: config.labels.clone(),
            annotations: config.annotations.clone(),
            mounts: config.mounts.clone(),
            ..cri::ContainerStatus::default()
        };
        let container = Container {
            sandbox: request.pod_sandbox_id,
            config,
            status,
        };
        books.containers.insert(id.clone(), container);
        ok(cri::CreateContainerResponse { container_id: id })
    }

    async fn start_container(
        &self,
        request: Request<cri::StartContainerRequest>,
    ) -> Answer<cri::StartContainerResponse> {
        let id = request.into_inner().container_id;
        let mut books = self.books.lock().unwrap();
        let container = books.containers.get_mut(&id);
        let status = &mut container.ok_or_else(|| Status::not_found(id))?.status;
        status.set_state(cri::ContainerState::ContainerRunning);
        status.started_at = now();
        ok(cri::StartContainerResponse {})
    }

    async fn stop_container(
        &self,
        request: Request<cri::StopContainerRequest>,
    ) -> Answer<cri::StopContainerResponse> {
        let id = request.into_inner().container_id;
        {
            let mut books = self.books.lock().unwrap();
            let metadata = books
                .containers
                .get(&id)
                .and_then(|it| it.config.metadata.clone());
            books
                .calls
                .extend(metadata.map(|it| format!("stop {}", it.name)));
        }
        let _door = self.door.lock().await;
        self.end(&id, 143);
        ok(cri::StopContainerResponse {})
    }

    async fn remove_container(
        &self,
        request: Request<cri::RemoveContainerRequest>,
    ) -> Answer<cri::RemoveContainerResponse> {
        let id = request.into_inner().container_id;
        self.books.lock().unwrap().containers.remove(&id);
        ok(cri::RemoveContainerResponse {})
    }

    async fn list_containers(
        &self,
        request: Request<cri::ListContainersRequest>,
    ) -> Answer<cri::ListContainersResponse> {
        let selector = request
            .into_inner()
            .filter
            .unwrap_or_default()
            .label_selector;
        let books = self.books.lock().unwrap();
        let all = books.containers.values();
        let all = all.filter(|one| has(&one.status.labels, &selector));
        ok(cri::ListContainersResponse {
            containers: all
                .map(|one| cri::Container {
                    id: one.status.id.clone(),
                    pod_sandbox_id: one.sandbox.clone(),
                    state: one.status.state,
                    labels: one.status.labels.clone(),
                    ..cri::Container::default()
                })
                .collect(),
        })
    }

    async fn container_status(
        &self,
        request: Request<cri::ContainerStatusRequest>,
    ) -> Answer<cri::ContainerStatusResponse> {
        let id = request.into_inner().container_id;
        let books = self.books.lock().unwrap();
        let container = books.containers.get(&id);
        let container = container.ok_or_else(|| Status::not_found(id))?;
        ok(cri::ContainerStatusResponse {
            status: Some(container.status.clone()),
            ..cri::ContainerStatusResponse::default()
        })
    }

    type GetContainerEventsStream =
        Pin<Box<dyn Stream<Item = Result<cri::ContainerEventResponse, Status>> + Send>>;

    async fn get_container_events(
        &self,
        _: Request<cri::GetEventsRequest>,
    ) -> Answer<Self::GetContainerEventsStream> {
        let events = BroadcastStream::new(self.events.subscribe());
        ok(Box::pin(events.filter_map(Result::ok).map(Ok)))
    }

    async fn exec_sync(
        &self,
        request: Request<cri::ExecSyncRequest>,
    ) -> Answer<cri::ExecSyncResponse> {
        let command = request.into_inner().cmd.join(" ");
        let mut books = self.books.lock().unwrap();
        let result = books.results.get(&command).cloned();
        books.calls.push(command);
        ok(cri::ExecSyncResponse {
            exit_code: result.unwrap_or(Ok(0))?,
            ..cri::ExecSyncResponse::default()
        })
    }

    async fn update_runtime_config(
        &self,
        _: Request<cri::UpdateRuntimeConfigRequest>,
    ) -> Answer<cri::UpdateRuntimeConfigResponse> {
        ok(cri::UpdateRuntimeConfigResponse {})
    }

    async fn update_container_resources(
        &self,
        request: Request<cri::UpdateContainerResourcesRequest>,
    ) -> Answer<cri::UpdateContainerResourcesResponse> {
        let request = request.into_inner();
        let mut books = self.books.lock().unwrap();
        let container = books.containers.get_mut(&request.container_id).unwrap();
        container.config.linux.as_mut().unwrap().resources = request.linux;
        ok(cri::UpdateContainerResourcesResponse {})
    }

    /// Every container uses 10 MiB of memory.
    async fn container_stats(
        &self,
        _: Request<cri::ContainerStatsRequest>,
    ) -> Answer<cri::ContainerStatsResponse> {
        let memory = Some(cri::MemoryUsage {
            working_set_bytes: Some(cri::UInt64Value { value: 10 << 20 }),
            ..cri::MemoryUsage::default()
        });
        let stats = Some(cri::ContainerStats {
            memory,
            ..cri::ContainerStats::default()
        });
        ok(cri::ContainerStatsResponse { stats })
    }

    absent! {
        reopen_container_log(ReopenContainerLogRequest) -> ReopenContainerLogResponse;
        exec(ExecRequest) -> ExecResponse;
        attach(AttachRequest) -> AttachResponse;
        port_forward(PortForwardRequest) -> PortForwardResponse;
        list_container_stats(ListContainerStatsRequest) -> ListContainerStatsResponse;
        pod_sandbox_stats(PodSandboxStatsRequest) -> PodSandboxStatsResponse;
        list_pod_sandbox_stats(ListPodSandboxStatsRequest) -> ListPodSandboxStatsResponse;
        list_metric_descriptors(ListMetricDescriptorsRequest) -> ListMetricDescriptorsResponse;
        list_pod_sandbox_metrics(ListPodSandboxMetricsRequest) -> ListPodSandboxMetricsResponse;
        runtime_config(RuntimeConfigRequest) -> RuntimeConfigResponse;
    }
}

fn image() -> cri::Image {
    cri::Image {
        id: "sha256:1".to_owned(),
        repo_tags: vec!["docker.io/library/nginx:1".to_owned()],
        size: 1000,
        ..cri::Image::default()
    }
}

#[tonic::async_trait]
impl ImageService for Runtime {
    async fn list_images(
        &self,
        _: Request<cri::ListImagesRequest>,
    ) -> Answer<cri::ListImagesResponse> {
        ok(cri::ListImagesResponse {
            images: vec![image()],
        })
    }

    async fn image_status(
        &self,
        _: Request<cri::ImageStatusRequest>,
    ) -> Answer<cri::ImageStatusResponse> {
        ok(cri::ImageStatusResponse {
            image: Some(image()),
            ..cri::ImageStatusResponse::default()
        })
    }

    absent! {
        pull_image(PullImageRequest) -> PullImageResponse;
        remove_image(RemoveImageRequest) -> RemoveImageResponse;
        image_fs_info(ImageFsInfoRequest) -> ImageFsInfoResponse;
    }
}

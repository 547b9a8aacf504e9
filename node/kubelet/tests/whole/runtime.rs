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
    state: Arc<Mutex<State>>,
    events: broadcast::Sender<cri::ContainerEventResponse>,
    endpoint: String,
    /// Held while a sandbox is created or a container is stopped.
    call_lock: Arc<tokio::sync::Mutex<()>>,
    command_lock: Arc<tokio::sync::Mutex<()>>,
}

#[derive(Default)]
struct State {
    created: usize,
    sandbox_requests: usize,
    /// Whether the next `StartContainer` times out, and its container starts without being reported as running.
    next_start_times_out: bool,
    /// Whether a container fails just before its status is read.
    fails_when_inspected: bool,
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
            state: Arc::default(),
            events: broadcast::Sender::new(100),
            endpoint: format!("unix://{}", socket.display()),
            call_lock: Arc::default(),
            command_lock: Arc::default(),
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
        let state = self.state.lock().unwrap();
        state.sandboxes.is_empty() && state.containers.is_empty()
    }

    /// Whether all sandboxes, and with them their containers, are stopped.
    pub(crate) fn is_stopped(&self) -> bool {
        let state = self.state.lock().unwrap();
        let mut all = state.sandboxes.values();
        all.all(|one| one.state() == cri::PodSandboxState::SandboxNotready)
    }

    /// Blocks `RunPodSandbox` and `StopContainer` until the guard is dropped.
    pub(crate) async fn block_calls(&self) -> tokio::sync::OwnedMutexGuard<()> {
        self.call_lock.clone().lock_owned().await
    }

    /// Until the guard is dropped, the command `slow` is recorded and does not end.
    pub(crate) async fn block_slow_command(&self) -> tokio::sync::OwnedMutexGuard<()> {
        self.command_lock.clone().lock_owned().await
    }

    pub(crate) fn time_out_next_start(&self) {
        self.state.lock().unwrap().next_start_times_out = true;
    }

    pub(crate) fn fail_containers_when_inspected(&self) {
        self.state.lock().unwrap().fails_when_inspected = true;
    }

    /// The number of `RunPodSandbox` calls.
    pub(crate) fn sandbox_requests(&self) -> usize {
        self.state.lock().unwrap().sandbox_requests
    }

    /// The number of sandboxes and containers created.
    pub(crate) fn created(&self) -> usize {
        self.state.lock().unwrap().created
    }

    /// The config of the named container's newest instance.
    pub(crate) fn config(&self, name: &str) -> cri::ContainerConfig {
        let state = self.state.lock().unwrap();
        let mut all = state.containers.values().rev();
        all.find(|one| one.config.metadata.as_ref().unwrap().name == name)
            .unwrap()
            .config
            .clone()
    }

    pub(crate) fn set_result(&self, command: &str, result: Result<i32, Status>) {
        self.state
            .lock()
            .unwrap()
            .results
            .insert(command.to_owned(), result);
    }

    pub(crate) fn calls(&self) -> Vec<String> {
        self.state.lock().unwrap().calls.clone()
    }

    /// Makes the named container exit.
    pub(crate) fn exit(&self, name: &str, code: i32) {
        let id = {
            let state = self.state.lock().unwrap();
            let mut all = state.containers.iter();
            let found = all.find(|(_, one)| {
                let is_named = one.config.metadata.as_ref().unwrap().name == name;
                is_named && one.status.state() == cri::ContainerState::ContainerRunning
            });
            found.unwrap().0.clone()
        };
        self.end(&id, code);
    }

    async fn make(&self, config: cri::PodSandboxConfig) -> RpcResult<cri::RunPodSandboxResponse> {
        let _guard = self.call_lock.lock().await;
        let mut state = self.state.lock().unwrap();
        state.created += 1;
        let id = format!("sandbox{}", state.created);
        let status = cri::PodSandboxStatus {
            id: id.clone(),
            metadata: config.metadata,
            created_at: now(),
            network: Some(cri::PodSandboxNetworkStatus {
                ip: format!("10.0.0.{}", state.created),
                additional_ips: Vec::new(),
            }),
            labels: config.labels,
            ..cri::PodSandboxStatus::default()
        };
        state.sandboxes.insert(id.clone(), status);
        ok(cri::RunPodSandboxResponse { pod_sandbox_id: id })
    }

    fn end(&self, id: &str, code: i32) {
        let mut state = self.state.lock().unwrap();
        let Some(container) = state.containers.get_mut(id) else {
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
            pod_sandbox_status: state.sandboxes.get(&sandbox).cloned(),
            ..cri::ContainerEventResponse::default()
        };
        // There may be no subscriber.
        let _ = self.events.send(event);
    }
}

type RpcResult<T> = Result<Response<T>, Status>;

fn ok<T>(response: T) -> RpcResult<T> {
    Ok(Response::new(response))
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
    ($($name:ident($request:ident) -> $response:ident;)*) => {
        $(fn $name<'a, 'b>(
            &'a self,
            _: Request<cri::$request>,
        ) -> Pin<Box<dyn Future<Output = RpcResult<cri::$response>> + Send + 'b>>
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
    async fn version(&self, _: Request<cri::VersionRequest>) -> RpcResult<cri::VersionResponse> {
        ok(cri::VersionResponse {
            runtime_name: "fake".to_owned(),
            runtime_version: "1".to_owned(),
            ..cri::VersionResponse::default()
        })
    }

    async fn status(&self, _: Request<cri::StatusRequest>) -> RpcResult<cri::StatusResponse> {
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
    ) -> RpcResult<cri::RunPodSandboxResponse> {
        let config = request.into_inner().config.unwrap();
        self.state.lock().unwrap().sandbox_requests += 1;
        // Like a real runtime, complete the call even if the kubelet cancels it.
        let runtime = self.clone();
        tokio::spawn(async move { runtime.make(config).await })
            .await
            .unwrap()
    }

    async fn stop_pod_sandbox(
        &self,
        request: Request<cri::StopPodSandboxRequest>,
    ) -> RpcResult<cri::StopPodSandboxResponse> {
        let id = request.into_inner().pod_sandbox_id;
        let inside: Vec<String> = {
            let mut state = self.state.lock().unwrap();
            if let Some(sandbox) = state.sandboxes.get_mut(&id) {
                sandbox.set_state(cri::PodSandboxState::SandboxNotready);
            }
            let containers = state.containers.iter();
            let inside = containers.filter(|(_, one)| one.sandbox == id);
            inside.map(|(id, _)| id.clone()).collect()
        };
        inside.iter().for_each(|id| self.end(id, 137));
        ok(cri::StopPodSandboxResponse {})
    }

    async fn remove_pod_sandbox(
        &self,
        request: Request<cri::RemovePodSandboxRequest>,
    ) -> RpcResult<cri::RemovePodSandboxResponse> {
        let id = request.into_inner().pod_sandbox_id;
        let mut state = self.state.lock().unwrap();
        state.sandboxes.remove(&id);
        state.containers.retain(|_, one| one.sandbox != id);
        ok(cri::RemovePodSandboxResponse {})
    }

    async fn pod_sandbox_status(
        &self,
        request: Request<cri::PodSandboxStatusRequest>,
    ) -> RpcResult<cri::PodSandboxStatusResponse> {
        let id = request.into_inner().pod_sandbox_id;
        let state = self.state.lock().unwrap();
        let status = state.sandboxes.get(&id).cloned();
        ok(cri::PodSandboxStatusResponse {
            status: Some(status.ok_or_else(|| Status::not_found(id))?),
            ..cri::PodSandboxStatusResponse::default()
        })
    }

    async fn list_pod_sandbox(
        &self,
        request: Request<cri::ListPodSandboxRequest>,
    ) -> RpcResult<cri::ListPodSandboxResponse> {
        let selector = request
            .into_inner()
            .filter
            .unwrap_or_default()
            .label_selector;
        let state = self.state.lock().unwrap();
        let all = state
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
    ) -> RpcResult<cri::CreateContainerResponse> {
        let request = request.into_inner();
        let config = request.config.unwrap();
        let mut state = self.state.lock().unwrap();
        state.created += 1;
        let id = format!("container{:03}", state.created);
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
        state.containers.insert(id.clone(), container);
        ok(cri::CreateContainerResponse { container_id: id })
    }

    async fn start_container(
        &self,
        request: Request<cri::StartContainerRequest>,
    ) -> RpcResult<cri::StartContainerResponse> {
        let id = request.into_inner().container_id;
        let mut state = self.state.lock().unwrap();
        let times_out = std::mem::take(&mut state.next_start_times_out);
        let container = state.containers.get_mut(&id);
        let status = &mut container.ok_or_else(|| Status::not_found(id))?.status;
        status.started_at = now();
        if times_out {
            return Err(Status::deadline_exceeded("the start goes on"));
        }
        status.set_state(cri::ContainerState::ContainerRunning);
        ok(cri::StartContainerResponse {})
    }

    async fn stop_container(
        &self,
        request: Request<cri::StopContainerRequest>,
    ) -> RpcResult<cri::StopContainerResponse> {
        let id = request.into_inner().container_id;
        {
            let mut state = self.state.lock().unwrap();
            let metadata = state
                .containers
                .get(&id)
                .and_then(|it| it.config.metadata.clone());
            state
                .calls
                .extend(metadata.map(|it| format!("stop {}", it.name)));
        }
        let _guard = self.call_lock.lock().await;
        self.end(&id, 143);
        ok(cri::StopContainerResponse {})
    }

    async fn remove_container(
        &self,
        request: Request<cri::RemoveContainerRequest>,
    ) -> RpcResult<cri::RemoveContainerResponse> {
        let id = request.into_inner().container_id;
        self.state.lock().unwrap().containers.remove(&id);
        ok(cri::RemoveContainerResponse {})
    }

    async fn list_containers(
        &self,
        request: Request<cri::ListContainersRequest>,
    ) -> RpcResult<cri::ListContainersResponse> {
        let selector = request
            .into_inner()
            .filter
            .unwrap_or_default()
            .label_selector;
        let state = self.state.lock().unwrap();
        let all = state.containers.values();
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
    ) -> RpcResult<cri::ContainerStatusResponse> {
        let id = request.into_inner().container_id;
        if self.state.lock().unwrap().fails_when_inspected {
            self.end(&id, 1);
        }
        let state = self.state.lock().unwrap();
        let container = state.containers.get(&id);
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
    ) -> RpcResult<Self::GetContainerEventsStream> {
        let events = BroadcastStream::new(self.events.subscribe());
        ok(Box::pin(events.filter_map(Result::ok).map(Ok)))
    }

    async fn exec_sync(
        &self,
        request: Request<cri::ExecSyncRequest>,
    ) -> RpcResult<cri::ExecSyncResponse> {
        let command = request.into_inner().cmd.join(" ");
        let result = {
            let mut state = self.state.lock().unwrap();
            state.calls.push(command.clone());
            state.results.get(&command).cloned()
        };
        if command == "slow" {
            drop(self.command_lock.lock().await);
        }
        ok(cri::ExecSyncResponse {
            exit_code: result.unwrap_or(Ok(0))?,
            ..cri::ExecSyncResponse::default()
        })
    }

    async fn update_runtime_config(
        &self,
        _: Request<cri::UpdateRuntimeConfigRequest>,
    ) -> RpcResult<cri::UpdateRuntimeConfigResponse> {
        ok(cri::UpdateRuntimeConfigResponse {})
    }

    async fn update_container_resources(
        &self,
        request: Request<cri::UpdateContainerResourcesRequest>,
    ) -> RpcResult<cri::UpdateContainerResourcesResponse> {
        let request = request.into_inner();
        let mut state = self.state.lock().unwrap();
        let container = state.containers.get_mut(&request.container_id).unwrap();
        container.config.linux.as_mut().unwrap().resources = request.linux;
        ok(cri::UpdateContainerResourcesResponse {})
    }

    /// Every container uses 10 MiB of memory.
    async fn container_stats(
        &self,
        _: Request<cri::ContainerStatsRequest>,
    ) -> RpcResult<cri::ContainerStatsResponse> {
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
    ) -> RpcResult<cri::ListImagesResponse> {
        ok(cri::ListImagesResponse {
            images: vec![image()],
        })
    }

    async fn image_status(
        &self,
        _: Request<cri::ImageStatusRequest>,
    ) -> RpcResult<cri::ImageStatusResponse> {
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

//! The CRI `RuntimeService` implementation: one method per RPC, in the order of the CRI definition.

use std::collections::HashMap;
use std::pin::Pin;
use std::sync::Arc;

use futures::{Stream, StreamExt as _};
use proto::cri::runtime_service_server::RuntimeService;
use proto::cri::*;
use tokio_stream::wrappers::BroadcastStream;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status};

use super::{Error, Runtime, shim};

/// The runtime service, to be wrapped in `RuntimeServiceServer`. Event streams are closed on cancellation, since
/// nothing else would close them.
#[derive(Clone, Debug)]
pub(crate) struct Service(pub(crate) Arc<Runtime>, pub(crate) CancellationToken);

type RpcResult<T> = Result<Response<T>, Status>;

fn respond<T>(value: T) -> RpcResult<T> {
    Ok(Response::new(value))
}

#[tonic::async_trait]
impl RuntimeService for Service {
    type GetContainerEventsStream =
        Pin<Box<dyn Stream<Item = Result<ContainerEventResponse, Status>> + Send>>;

    async fn version(&self, _request: Request<VersionRequest>) -> RpcResult<VersionResponse> {
        respond(VersionResponse {
            version: "0.1.0".to_owned(),
            runtime_name: "pintle".to_owned(),
            runtime_version: env!("CARGO_PKG_VERSION").to_owned(),
            runtime_api_version: "v1".to_owned(),
        })
    }

    async fn run_pod_sandbox(
        &self,
        request: Request<RunPodSandboxRequest>,
    ) -> RpcResult<RunPodSandboxResponse> {
        let request = request.into_inner();
        let config = request.config.unwrap_or_default();
        let runtime = self.0.clone();
        let handler = request.runtime_handler;
        let id = finish(async move { runtime.run_pod(config, handler).await }).await?;
        respond(RunPodSandboxResponse { pod_sandbox_id: id })
    }

    async fn stop_pod_sandbox(
        &self,
        request: Request<StopPodSandboxRequest>,
    ) -> RpcResult<StopPodSandboxResponse> {
        let (runtime, id) = (self.0.clone(), request.into_inner().pod_sandbox_id);
        finish(async move { runtime.stop_pod(&id).await }).await?;
        respond(StopPodSandboxResponse {})
    }

    async fn remove_pod_sandbox(
        &self,
        request: Request<RemovePodSandboxRequest>,
    ) -> RpcResult<RemovePodSandboxResponse> {
        let (runtime, id) = (self.0.clone(), request.into_inner().pod_sandbox_id);
        finish(async move { runtime.remove_pod(&id).await }).await?;
        respond(RemovePodSandboxResponse {})
    }

    async fn pod_sandbox_status(
        &self,
        request: Request<PodSandboxStatusRequest>,
    ) -> RpcResult<PodSandboxStatusResponse> {
        let request = request.into_inner();
        let status = self.0.pod_status(&request.pod_sandbox_id)?;
        let containers = self.0.containers_of(&status.id);
        let info = match request.verbose {
            true => self.0.pod_info(&status.id)?,
            false => HashMap::new(),
        };
        respond(PodSandboxStatusResponse {
            containers_statuses: containers
                .iter()
                .map(|one| self.0.container_status(one))
                .collect(),
            timestamp: super::now(),
            status: Some(status),
            info,
        })
    }

    async fn list_pod_sandbox(
        &self,
        request: Request<ListPodSandboxRequest>,
    ) -> RpcResult<ListPodSandboxResponse> {
        let filter = request.into_inner().filter.unwrap_or_default();
        respond(ListPodSandboxResponse {
            items: self.0.list_pods(&filter),
        })
    }

    async fn create_container(
        &self,
        request: Request<CreateContainerRequest>,
    ) -> RpcResult<CreateContainerResponse> {
        let request = request.into_inner();
        let config = request.config.unwrap_or_default();
        self.0
            .check_host_files(&request.pod_sandbox_id, &config)
            .await?;
        let id = self.0.create_container(&request.pod_sandbox_id, config)?;
        respond(CreateContainerResponse { container_id: id })
    }

    async fn start_container(
        &self,
        request: Request<StartContainerRequest>,
    ) -> RpcResult<StartContainerResponse> {
        let (runtime, id) = (self.0.clone(), request.into_inner().container_id);
        finish(async move { runtime.start_container(&id).await }).await?;
        respond(StartContainerResponse {})
    }

    async fn stop_container(
        &self,
        request: Request<StopContainerRequest>,
    ) -> RpcResult<StopContainerResponse> {
        let request = request.into_inner();
        self.0.end_start(&request.container_id).await;
        let stopped = self
            .0
            .stop_container(&request.container_id, request.timeout);
        stopped.await?;
        respond(StopContainerResponse {})
    }

    async fn remove_container(
        &self,
        request: Request<RemoveContainerRequest>,
    ) -> RpcResult<RemoveContainerResponse> {
        let (runtime, id) = (self.0.clone(), request.into_inner().container_id);
        finish(async move { runtime.remove_container(&id).await }).await?;
        respond(RemoveContainerResponse {})
    }

    async fn list_containers(
        &self,
        request: Request<ListContainersRequest>,
    ) -> RpcResult<ListContainersResponse> {
        let filter = request.into_inner().filter.unwrap_or_default();
        respond(ListContainersResponse {
            containers: self.0.list_containers(&filter),
        })
    }

    async fn container_status(
        &self,
        request: Request<ContainerStatusRequest>,
    ) -> RpcResult<ContainerStatusResponse> {
        let request = request.into_inner();
        let container = self.0.container(&request.container_id)?;
        respond(ContainerStatusResponse {
            status: Some(self.0.container_status(&container)),
            info: match request.verbose {
                true => container.info(),
                false => HashMap::new(),
            },
        })
    }

    async fn update_container_resources(
        &self,
        request: Request<UpdateContainerResourcesRequest>,
    ) -> RpcResult<UpdateContainerResourcesResponse> {
        let request = request.into_inner();
        let wanted = request.linux.unwrap_or_default();
        self.0.update_container(&request.container_id, wanted)?;
        respond(UpdateContainerResourcesResponse {})
    }

    async fn reopen_container_log(
        &self,
        request: Request<ReopenContainerLogRequest>,
    ) -> RpcResult<ReopenContainerLogResponse> {
        let (container, pod) = self.0.running(&request.into_inner().container_id)?;
        let request = crate::message::Request::Reopen { container };
        let state = self.0.paths.state(&pod);
        shim::call::<()>(&state, &request)
            .await
            .map_err(Error::from)?;
        respond(ReopenContainerLogResponse {})
    }

    async fn exec_sync(&self, request: Request<ExecSyncRequest>) -> RpcResult<ExecSyncResponse> {
        respond(self.0.exec_sync(request.into_inner()).await?)
    }

    async fn exec(&self, request: Request<ExecRequest>) -> RpcResult<ExecResponse> {
        let url = self.0.exec_url(request.into_inner())?;
        respond(ExecResponse { url })
    }

    async fn attach(&self, request: Request<AttachRequest>) -> RpcResult<AttachResponse> {
        let url = self.0.attach_url(request.into_inner())?;
        respond(AttachResponse { url })
    }

    async fn port_forward(
        &self,
        request: Request<PortForwardRequest>,
    ) -> RpcResult<PortForwardResponse> {
        let url = self.0.port_forward_url(request.into_inner())?;
        respond(PortForwardResponse { url })
    }

    async fn container_stats(
        &self,
        request: Request<ContainerStatsRequest>,
    ) -> RpcResult<ContainerStatsResponse> {
        let container = self.0.container(&request.into_inner().container_id)?;
        let runtime = self.0.clone();
        let stats = measure(move || runtime.container_stats(&container)).await??;
        respond(ContainerStatsResponse { stats: Some(stats) })
    }

    async fn list_container_stats(
        &self,
        request: Request<ListContainerStatsRequest>,
    ) -> RpcResult<ListContainerStatsResponse> {
        let filter = request.into_inner().filter.unwrap_or_default();
        let containers = self.0.list_containers(&ContainerFilter {
            id: filter.id,
            pod_sandbox_id: filter.pod_sandbox_id,
            label_selector: filter.label_selector,
            state: Some(ContainerStateValue {
                state: ContainerState::ContainerRunning.into(),
            }),
        });
        let runtime = self.0.clone();
        // Skip containers that were removed meanwhile.
        let stats = move || {
            let stats = containers.iter().filter_map(|one| {
                let container = runtime.container(&one.id).ok()?;
                runtime.container_stats(&container).ok()
            });
            stats.collect()
        };
        respond(ListContainerStatsResponse {
            stats: measure(stats).await?,
        })
    }

    async fn pod_sandbox_stats(
        &self,
        request: Request<PodSandboxStatsRequest>,
    ) -> RpcResult<PodSandboxStatsResponse> {
        let pod = self.0.pod(&request.into_inner().pod_sandbox_id)?;
        let record = pod.record.lock().clone();
        let runtime = self.0.clone();
        let stats = measure(move || runtime.pod_stats(record)).await?;
        respond(PodSandboxStatsResponse { stats: Some(stats) })
    }

    async fn list_pod_sandbox_stats(
        &self,
        request: Request<ListPodSandboxStatsRequest>,
    ) -> RpcResult<ListPodSandboxStatsResponse> {
        let filter = request.into_inner().filter.unwrap_or_default();
        let pods = self.0.list_pods(&PodSandboxFilter {
            id: filter.id,
            label_selector: filter.label_selector,
            state: Some(PodSandboxStateValue {
                state: PodSandboxState::SandboxReady.into(),
            }),
        });
        let runtime = self.0.clone();
        let stats = move || {
            let stats = pods.iter().filter_map(|one| {
                let record = runtime.pod(&one.id).ok()?.record.lock().clone();
                Some(runtime.pod_stats(record))
            });
            stats.collect()
        };
        respond(ListPodSandboxStatsResponse {
            stats: measure(stats).await?,
        })
    }

    async fn update_runtime_config(
        &self,
        request: Request<UpdateRuntimeConfigRequest>,
    ) -> RpcResult<UpdateRuntimeConfigResponse> {
        let is_assigned = request
            .metadata()
            .contains_key(crate::network::ASSIGNED_RANGE);
        let config = request.into_inner().runtime_config.unwrap_or_default();
        if let Some(network) = config.network_config.filter(|one| !one.pod_cidr.is_empty()) {
            self.0.network.set_pod_cidr(&network.pod_cidr);
        }
        if is_assigned {
            let runtime = self.0.clone();
            finish(async move { runtime.leave_former_ranges().await }).await?;
        }
        respond(UpdateRuntimeConfigResponse {})
    }

    async fn status(&self, _request: Request<StatusRequest>) -> RpcResult<StatusResponse> {
        let network = self.0.network.ready();
        let condition = |kind: &str, state: Result<(), crate::network::Error>| RuntimeCondition {
            r#type: kind.to_owned(),
            status: state.is_ok(),
            reason: match state {
                Ok(()) => String::new(),
                Err(_) => format!("{kind}NotReady").replace("ReadyNot", "Not"),
            },
            message: state.map_or_else(|error| error.to_string(), |()| String::new()),
        };
        let user_namespaces = super::pod::supports_user_namespaces();
        let handler = |(name, is_built_in): (&str, bool)| RuntimeHandler {
            name: name.to_owned(),
            features: Some(RuntimeHandlerFeatures {
                recursive_read_only_mounts: true,
                user_namespaces: user_namespaces && is_built_in,
            }),
        };
        respond(StatusResponse {
            status: Some(RuntimeStatus {
                conditions: vec![
                    condition("RuntimeReady", Ok(())),
                    condition("NetworkReady", network),
                ],
            }),
            info: HashMap::new(),
            runtime_handlers: self
                .0
                .handlers
                .available()
                .into_iter()
                .map(handler)
                .collect(),
            features: Some(RuntimeFeatures {
                supplemental_groups_policy: true,
                ..RuntimeFeatures::default()
            }),
        })
    }

    async fn get_container_events(
        &self,
        _request: Request<GetEventsRequest>,
    ) -> RpcResult<Self::GetContainerEventsStream> {
        let events = BroadcastStream::new(self.0.events.subscribe());
        let events = events.map(|event| {
            // A subscriber that lags must reconnect and relist.
            event.map_err(|error| Status::data_loss(error.to_string()))
        });
        respond(events.take_until(self.1.clone().cancelled_owned()).boxed())
    }

    async fn list_metric_descriptors(
        &self,
        _request: Request<ListMetricDescriptorsRequest>,
    ) -> RpcResult<ListMetricDescriptorsResponse> {
        respond(ListMetricDescriptorsResponse {
            descriptors: super::metrics::descriptors(),
        })
    }

    async fn list_pod_sandbox_metrics(
        &self,
        _request: Request<ListPodSandboxMetricsRequest>,
    ) -> RpcResult<ListPodSandboxMetricsResponse> {
        let runtime = self.0.clone();
        respond(ListPodSandboxMetricsResponse {
            pod_metrics: measure(move || runtime.metrics()).await?,
        })
    }

    async fn runtime_config(
        &self,
        _request: Request<RuntimeConfigRequest>,
    ) -> RpcResult<RuntimeConfigResponse> {
        respond(RuntimeConfigResponse {
            linux: Some(LinuxRuntimeConfiguration {
                cgroup_driver: CgroupDriver::Cgroupfs.into(),
            }),
        })
    }
}

/// Collects stats on a blocking thread.
async fn measure<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Status> {
    let done = faults::blocking(work).await;
    done.map_err(|error| Status::internal(error.to_string()))
}

/// Runs a call to completion even if the client cancels it, so that no partial state remains.
async fn finish<T: Send + 'static>(
    work: impl Future<Output = Result<T, Error>> + Send + 'static,
) -> Result<T, Status> {
    let contained = async {
        let (object, work) = ("a change of a pod or container", std::pin::pin!(work));
        faults::catch_async(faults::Unit::Request, object, work).await
    };
    let done = tokio::spawn(tracing::Instrument::in_current_span(contained))
        .await
        .map_err(|error| Status::internal(error.to_string()))?;
    Ok(done.map_err(|panic| Status::internal(panic.to_string()))??)
}

//! Kubelet startup: connects to the runtime, then runs the informers, pod workers, background loops and HTTP server.

mod listeners;

use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::{Node, Pod, Service};
use kube::Client;
use kube::api::Api;
use proto::cri::{RuntimeConfig, UpdateRuntimeConfigRequest};
use reconcile::events::EventType;
use reconcile::informer::{self, Change, Store};
use reconcile::queue::Queue;
use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;

use crate::base::cleanups::Cleanups;
use crate::base::config::Config;
use crate::base::hooks::Hooks;
use crate::base::pod::PodExt;
use crate::base::retry::Backoff;
use crate::host::cgroup::{NodeLimits, QosWeights};
use crate::host::cri::Cri;
use crate::host::events::Recorder;
use crate::host::machine::Machine;
use crate::host::objects::{Collection, Objects};
use crate::host::pressure::Pressures;
use crate::loops::static_pods::{self, is_mirror};
use crate::loops::{clean, evict, node, pleg, plugins, pod_resources, rotate, status_manager};
use crate::pod_workers::workers::Workers;
use crate::pod_workers::workers::shutdown::Shutdown;
use crate::rules::env::ServiceAddress;
use crate::state::csi_state::Csi;
use crate::state::devices::{self, DeviceManager};
use crate::state::dra::ClaimManager;
use crate::state::image::Images;
use crate::state::shared::Shared;
use crate::state::table::Table;
use crate::steps::csi;

/// The interval between attempts to reach the runtime at startup.
const RUNTIME_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// One in this many failed attempts is logged.
const WARN_EVERY: u32 = 50;

/// Why the kubelet failed to start.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The runtime endpoint is invalid.
    #[error("invalid container runtime endpoint {endpoint:?}: {source}")]
    Endpoint {
        /// The configured endpoint.
        endpoint: String,
        /// The cause.
        source: tonic::transport::Error,
    },
    /// Binding a port failed.
    #[error("failed to listen on {place}: {source}")]
    Listen {
        /// The listen address.
        place: std::net::SocketAddr,
        /// The underlying I/O error.
        source: std::io::Error,
    },
    /// Creating a directory failed.
    #[error("failed to create directory {path}: {source}")]
    Folder {
        /// The directory's path.
        path: String,
        /// The underlying I/O error.
        source: std::io::Error,
    },
}

impl Config {
    /// Runs the kubelet until `stop`. Containers keep running afterwards, and the next kubelet adopts them. When
    /// `shutdown` yields an order, the kubelet carries it out, and then drops the receiver.
    ///
    /// # Errors
    ///
    /// If it cannot start. It waits for an unreachable runtime or API server.
    pub async fn serve(
        self,
        client: Client,
        stop: CancellationToken,
        shutdown: watch::Receiver<Option<Shutdown>>,
        hooks: Arc<dyn Hooks>,
    ) -> Result<(), Error> {
        if let Some(Err(error)) = self.oom_score_adj.map(sys::process::set_oom_score_adj) {
            tracing::warn!(%error, "failed to set the kubelet's OOM score");
        }
        tokio::select! {
            () = stop.cancelled() => Ok(()),
            ended = run(self, client, shutdown, hooks) => ended,
        }
    }
}

async fn run(
    mut config: Config,
    client: Client,
    shutdown: watch::Receiver<Option<Shutdown>>,
    hooks: Arc<dyn Hooks>,
) -> Result<(), Error> {
    for directory in [
        config.root_dir.join("pods"),
        // Drivers' manifests require these two.
        config.root_dir.join("plugins"),
        config.root_dir.join(plugins::REGISTRY),
        config.pod_logs_dir.clone(),
    ] {
        std::fs::create_dir_all(&directory).map_err(|source| Error::Folder {
            path: directory.display().to_string(),
            source,
        })?;
    }
    // A container can leave a set-uid program in a volume, which the host's other users must not reach.
    let pods = config.root_dir.join("pods");
    let mode = std::os::unix::fs::PermissionsExt::from_mode(0o750);
    std::fs::set_permissions(&pods, mode).map_err(|source| Error::Folder {
        path: pods.display().to_string(),
        source,
    })?;
    let listeners = listeners::open(&mut config).await?;
    let endpoint = &config.runtime_endpoint;
    let cri = Cri::new(endpoint).map_err(|source| Error::Endpoint {
        endpoint: endpoint.clone(),
        source,
    })?;
    let (runtime, version) = version(&cri, endpoint).await;
    let shared = Arc::new(share(config, client, cri, runtime, &version, hooks));
    let nodes = shared.nodes.clone();
    let pods: Store<Pod> = Store::default();
    let mirrors = Notify::new();
    let workers = Workers::new(shared.clone());
    // Static pods do not wait for the registration: the API server may be one of them.
    let registered = async {
        node::register(&shared).await;
        let (name, events) = (&shared.config.node_name, &shared.events);
        events.node(name, EventType::Normal, "Starting", "Starting kubelet.");
        tokio::join!(node::renew(&shared), node::report(&shared));
    };
    // Streams end with the kubelet, however it ends.
    let stop = CancellationToken::new();
    let _guard = stop.clone().drop_guard();
    let serving = async {
        if let Err(error) = listeners::serve(&shared, listeners, stop).await {
            tracing::error!(%error, "failed to start kubelet server: logs and exec are unavailable");
        }
        std::future::pending().await
    };
    // Admission must see a change of the Node that has arrived together with a pod.
    let node_and_pods = async {
        tokio::select! {
            biased;
            () = watch_node(&shared, nodes.clone()) => {}
            () = watch_pods(&shared, &workers, pods.clone(), &mirrors) => {}
        }
    };
    tokio::select! {
        () = serving => {}
        () = registered => {}
        () = watch_shutdown(&workers, shutdown) => {}
        () = watch_services(&shared) => {}
        () = node_and_pods => {}
        () = static_pods::run(&shared, &workers, &nodes, &pods, &mirrors) => {}
        () = status_manager::run(shared.client.clone(), &shared.table, &shared.reports) => {}
        () = evict::run(&shared, &workers) => {}
        () = serve_device_plugins(&shared) => {}
        () = pod_resources::serve(&shared) => {}
        () = plugins::watch(&shared) => {}
        () = shared.claims.run(&shared.client, &shared.config.node_name, &shared.failures) => {}
        () = csi::run(&shared) => {}
        () = rotate::run(&shared) => {}
        () = pleg::run(&shared.cri, |uid| workers.wake(uid), || !workers.is_empty()) => {}
    }
    Ok(())
}

/// Waits for the runtime, and returns its name and version.
async fn version(cri: &Cri, endpoint: &str) -> (String, String) {
    let mut tries = 0;
    loop {
        match cri.version().await {
            Ok(version) => return (version.runtime_name, version.runtime_version),
            Err(error) if tries % WARN_EVERY == WARN_EVERY - 1 => {
                let error = error.message();
                tracing::warn!(endpoint, error, "waiting for container runtime");
            }
            Err(_) => {}
        }
        tries += 1;
        tokio::time::sleep(RUNTIME_POLL_INTERVAL).await;
    }
}

fn share(
    config: Config,
    client: Client,
    cri: Cri,
    runtime: String,
    version: &str,
    hooks: Arc<dyn Hooks>,
) -> Shared {
    let events = Recorder::start(client.clone(), &config.node_name);
    let machine = Machine::detect(&config, &format!("{runtime}://{version}"));
    Shared {
        csi: Csi::restore(&config.root_dir),
        devices: DeviceManager::load(&config.root_dir, &machine.info.boot_id),
        claims: ClaimManager::load(&config.root_dir, &machine.info.boot_id),
        qos: QosWeights::new(&machine.allocatable),
        limits: NodeLimits::new(&config, machine.memory),
        cleanups: Cleanups::default(),
        machine,
        pressures: Pressures::new(config.tuning.eviction.transition_period),
        images: Images::new(cri.clone(), events.clone(), &config.root_dir)
            .with_providers(&config.tuning.credential_providers),
        config_maps: Objects::new(client.clone()),
        secrets: Objects::new(client.clone()),
        trust_bundles: Collection::new(),
        nodes: Store::default(),
        services: Store::default(),
        table: Arc::new(Table::new(hooks.clone())),
        reports: Queue::new(Duration::from_secs(10)),
        failures: reconcile::FailureLog::default(),
        config,
        client,
        cri,
        runtime,
        events,
        hooks,
    }
}

/// Watches this Node, and passes its pod CIDRs to the runtime.
async fn watch_node(shared: &Shared, store: Store<Node>) {
    let api: Api<Node> = Api::all(shared.client.clone());
    let field = format!("metadata.name={}", shared.config.node_name);
    let cidr = tokio::sync::watch::Sender::new(shared.config.pod_cidr.clone());
    let on_change = |change: Change<Node>| {
        if let Change::Applied(_, node) = change {
            let assigned = node.spec.as_ref().and_then(|spec| match &spec.pod_cidrs {
                Some(all) if !all.is_empty() => Some(all.join(",")),
                _ => spec.pod_cidr.clone(),
            });
            let assigned = assigned.filter(|assigned| !assigned.is_empty());
            if let Some(assigned) = assigned {
                cidr.send_if_modified(|known| {
                    let is_new = *known != assigned;
                    *known = assigned;
                    is_new
                });
            }
        }
    };
    let watching = informer::follow(
        api,
        informer::config().fields(&field),
        store,
        |node| node,
        on_change,
    );
    let updating_runtime = async {
        let mut assigned = cidr.subscribe();
        assigned.mark_changed();
        let mut backoff = Backoff::default();
        while assigned.changed().await.is_ok() {
            let pod_cidr = assigned.borrow_and_update().clone();
            if pod_cidr.is_empty() {
                continue;
            }
            let request = UpdateRuntimeConfigRequest {
                runtime_config: Some(RuntimeConfig {
                    network_config: Some(proto::cri::NetworkConfig { pod_cidr }),
                }),
            };
            let response = shared.cri.runtime().update_runtime_config(request).await;
            if let Err(error) = response {
                let node = &shared.config.node_name;
                shared
                    .failures
                    .warn("pass the pod CIDR to the runtime", node, &error);
                if error.code() != tonic::Code::Unimplemented {
                    tokio::time::sleep(backoff.next_delay()).await;
                    assigned.mark_changed();
                }
            }
        }
    };
    tokio::join!(watching, updating_runtime);
}

async fn watch_shutdown(workers: &Workers, mut shutdown: watch::Receiver<Option<Shutdown>>) {
    let order = shutdown
        .wait_for(Option::is_some)
        .await
        .ok()
        .and_then(|order| *order);
    if let Some(order) = order {
        workers.shut_down(order).await;
    }
    drop(shutdown);
    std::future::pending().await
}

async fn serve_device_plugins(shared: &Shared) {
    let (events, node) = (shared.events.clone(), shared.config.node_name.clone());
    let warn = move |message: String| {
        tracing::warn!(cause = message, "failed to use a device plugin");
        events.node(&node, EventType::Warning, "DevicePluginFailed", message);
    };
    devices::serve(&shared.devices, &shared.config.root_dir, warn).await;
}

async fn watch_services(shared: &Shared) {
    let api: Api<Service> = Api::all(shared.client.clone());
    let store = shared.services.clone();
    informer::follow_without_managed_fields(
        api,
        informer::config(),
        store,
        ServiceAddress::of,
        |_| {},
    )
    .await;
}

async fn watch_pods(shared: &Arc<Shared>, workers: &Workers, store: Store<Pod>, mirrors: &Notify) {
    // Their variables name services, and their admission depends on the Node.
    shared.services.synced().await;
    shared.nodes.synced().await;
    let api: Api<Pod> = Api::all(shared.client.clone());
    let field = format!("spec.nodeName={}", shared.config.node_name);
    let known = store.clone();
    let on_change = |change: Change<Pod>| match change {
        Change::Applied(_, pod) | Change::Deleted(_, pod) if is_mirror(&pod) => {
            mirrors.notify_one();
        }
        Change::Applied(_, pod) => workers.apply(&pod),
        Change::Deleted(_, pod) => workers.remove(&pod),
        Change::Synced => {
            workers.synced();
            mirrors.notify_one();
            let (shared, known) = (shared.clone(), known.clone());
            tokio::spawn(async move {
                // Static pods are in the table, though the API server has only their mirror pods.
                let is_known = |uid: &str| {
                    shared.table.newest(uid).is_some()
                        || known.all().iter().any(|(_, pod)| pod.uid() == uid)
                        || known.has_undecodable(uid)
                };
                clean::clean(&shared, is_known).await;
                shared.devices.release(|uid| !is_known(uid));
                shared.claims.release_orphans(is_known);
            });
        }
    };
    let selection = informer::config().fields(&field);
    tokio::select! {
        () = informer::follow_without_managed_fields(api, selection, store, |pod| pod, on_change) => {}
        () = workers.settle_doubts() => {}
    }
}

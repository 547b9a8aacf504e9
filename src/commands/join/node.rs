//! Runs a node that has joined: its components, the choice of API server, and the renewal of its certificates.

use std::io::Write;
use std::path::Path;
use std::sync::Arc;

use addons::address_agent::{OwnNode, Sources};
use addons::annotations::NodeAnnotations;
use addons::informer::Changes;
use k8s_openapi::api::core::v1::{ConfigMap, Node, Pod};
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::{Api, Client};
use reconcile::informer;
use reconcile::shared_watches::{self, Collection};
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::host::runtime;
use crate::host::{clock, memory};
use crate::running::local_node::node::{self, KubeletTlsConfig, Role};
use crate::running::local_node::node_config::NodeConfig;
use crate::running::local_node::readiness::Readiness;
use crate::running::local_node::{address, claim, floating, pod_cidr};
use crate::running::node_bootstrap::csr::{Identity, Kind};
use crate::running::node_bootstrap::failover::{Connector, Failover};
use crate::running::node_bootstrap::rotation::{Rotation, opener};
use crate::running::node_bootstrap::servers::{self, Known};
use crate::running::node_bootstrap::{credentials, duplicate, own_node, shared_settings, trust};
use crate::running::restart::{Exit, StopSignals};
use crate::running::systemd::{notify, shutdown};
use crate::running::up_flags::UpFlags;
use crate::state::settings::service_cidr::ServiceCidr;

/// Runs until SIGTERM or SIGINT. The caller has locked the data directory.
pub(super) fn run(up: &UpFlags, known: Known, out: &mut dyn Write) -> anyhow::Result<()> {
    let node_config = up.node.resolve(&up.data_dir)?;
    let runtime = runtime::start("node", runtime::NODE_THREADS_MAX)?;
    crate::running::metrics::export_certificates(&up.data_dir);
    up.node.warn_unused(false);
    let signals = StopSignals::default();
    let exit = runtime.block_on(run_until_signal(&node_config, known, &signals, out))?;
    exit.finish(&signals)
}

async fn run_until_signal(
    node_config: &NodeConfig,
    known: Known,
    signals: &StopSignals,
    out: &mut dyn Write,
) -> anyhow::Result<Exit> {
    let terminated = shutdown::terminated(Some(node_config))?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    signals.watch()?;
    let _claim = claim::take(node_config).await?;
    let data_dir = &node_config.data_dir;
    let rotation = Arc::new(rotation(node_config, known)?);
    let admitted = CancellationToken::new();
    let (kubelet, proxy, rotated) = connect(&rotation, &admitted);
    tokio::spawn(pod_cidr::record(kubelet.clone(), node_config.clone()));
    tokio::spawn(duplicate::report(
        proxy.clone(),
        kubelet.clone(),
        node_config.clone(),
    ));
    let tls = KubeletTlsConfig {
        cert_file: credentials::path(data_dir, Kind::Serving, "crt"),
        key_file: credentials::path(data_dir, Kind::Serving, "key"),
        client_ca_file: credentials::ca_path(data_dir),
    };
    let stop = CancellationToken::new();
    let services = ServiceCidr::read(data_dir)?;
    let readiness = Readiness::new(node_config, kubelet.clone());
    let replaced = node_config.replaced.changed(proxy.clone(), data_dir);
    let following = shared_settings::until_restart(proxy.clone(), data_dir, None);
    let annotations = NodeAnnotations::default();
    let addresses = floating::start(Some(node_config), data_dir);
    addresses.follow(Sources {
        client: proxy.clone(),
        node: Some(OwnNode {
            name: node_config.name.clone(),
            annotations: annotations.clone(),
        }),
        server: None,
    });
    let role = Role::Worker(annotations);
    let mut components = node::start(kubelet, proxy, role, &tls, node_config, services, &stop)?;
    writeln!(out, "The node {} has joined.", node_config.name)?;
    tokio::spawn(async move {
        readiness.started().await;
        notify::ready();
        memory::release_after_start();
    });
    let ended = tokio::select! {
        Some(failed) = components.join_next() => Err(failed.unwrap_or_else(anyhow::Error::new)),
        () = address::changed(Some(node_config)) => Ok(Exit::Restart),
        () = clock::set_back() => Ok(Exit::Restart),
        Err(error) = admit(node_config, &rotation, &admitted) => Err(error),
        rotated = rotated => rotated.map(|()| Exit::Restart).map_err(Into::into),
        () = own_node::rejected_at_start(data_dir) => Ok(Exit::Restart),
        recorded = replaced => recorded.map(|()| Exit::Restart),
        () = following => Ok(Exit::Restart),
        () = terminated => Ok(Exit::Stop),
        _ = interrupt.recv() => {
            crate::running::greeting::say_that_pods_go_on(data_dir);
            Ok(Exit::Stop)
        }
    };
    addresses.hand_over().await;
    stop.cancel();
    while components.join_next().await.is_some() {}
    ended
}

/// Lets the node use the API, once no other machine is known to run as this node.
async fn admit(
    node_config: &NodeConfig,
    rotation: &Rotation,
    admitted: &CancellationToken,
) -> anyhow::Result<()> {
    let client = rotation.failover.client(&rotation.kubelet);
    pod_cidr::use_recorded_until(node_config, duplicate::check(&client, node_config)).await?;
    admitted.cancel();
    crate::running::tunnel_agent::start(node_config, &rotation.failover)
}

/// The node's credentials and its choice of server.
fn rotation(node_config: &NodeConfig, known: Known) -> anyhow::Result<Rotation> {
    let data_dir = &node_config.data_dir;
    let ca = credentials::read(&credentials::ca_path(data_dir))?;
    let connector = |kind| {
        let pair = credentials::load(data_dir, kind)?;
        anyhow::Ok(Connector::new(opener(&ca, kind, pair)))
    };
    Ok(Rotation {
        data_dir: data_dir.clone(),
        node: Identity {
            name: node_config.name.clone(),
            addresses: node_config.addresses(),
        },
        failover: Failover::new(known),
        kubelet: connector(Kind::Kubelet)?,
        proxy: connector(Kind::Proxy)?,
    })
}

/// Returns the kubelet's and kube-proxy's clients, and keeps them working for as long as the runtime lasts. Their
/// requests wait for `admitted`. The task completes when a rotation of the cluster's keys needs a restart.
fn connect(
    rotation: &Arc<Rotation>,
    admitted: &CancellationToken,
) -> (Client, Client, JoinHandle<()>) {
    let client =
        |connector| duplicate::held_back(rotation.failover.client(connector), admitted.clone());
    let kubelet = reconcile::client::bundle_watches(client(&rotation.kubelet));
    let proxy = client(&rotation.proxy);
    let proxy = reconcile::client::as_kube_proxy(kubelet.clone(), Some(proxy));
    let (kubelet, proxy) = share_watches(kubelet, proxy, &rotation.node.name);
    let watcher = proxy.clone();
    let rotation = rotation.clone();
    let admitted = admitted.clone();
    let rotated = tokio::spawn({
        let (rotation, client) = (rotation.clone(), kubelet.clone());
        async move { trust::until_restart(&rotation, &client).await }
    });
    tokio::spawn(async move {
        let failover = &rotation.failover;
        tokio::join!(
            async {
                admitted.cancelled().await;
                rotation.run().await;
            },
            failover.monitor(&rotation.kubelet),
            record_servers(failover, &rotation.data_dir),
            follow_servers(failover, watcher),
        )
    });
    (kubelet, proxy, rotated)
}

/// Makes both clients use the feed, and one watch of each other collection that several of the node's roles need.
fn share_watches(kubelet: Client, proxy: Client, node: &str) -> (Client, Client) {
    let watched = [
        Collection::of::<Pod>(&kubelet).with_field(format!("spec.nodeName={node}")),
        // The roles need all fields of their own Node, so this precedes the feed's Nodes.
        Collection::of::<Node>(&proxy).with_field(format!("metadata.name={node}")),
        Collection::of::<ConfigMap>(&proxy)
            .in_namespace("kube-system")
            .with_field(format!("metadata.name={}", addons::switches::NAME)),
    ];
    let (mirrors, fed) = feed::Mirrors::new(&kubelet, &proxy);
    tokio::spawn(mirrors.run());
    let collections: Arc<[Collection]> = watched.into_iter().chain(fed).collect();
    (
        shared_watches::client(&collections, kubelet),
        shared_watches::client(&collections, proxy),
    )
}

async fn follow_servers(failover: &Failover, client: Client) {
    let changes = Changes::default();
    let published = shared_settings::Watch::start(&changes, &client);
    let api: Api<EndpointSlice> = Api::namespaced(client, "default");
    let config = informer::config().labels(servers::SELECTOR);
    let slices = changes.watch(api, config, |slice: EndpointSlice| servers::urls(&slice));
    slices.synced().await;
    loop {
        let urls: Vec<String> = slices
            .all()
            .into_iter()
            .flat_map(|(_, urls)| urls.to_vec())
            .collect();
        failover.learn(&urls, &published.current().with_external_urls(&urls));
        changes.wait(None).await;
    }
}

async fn record_servers(failover: &Failover, data_dir: &Path) {
    let mut changes = failover.subscribe();
    while changes.changed().await.is_ok() {
        let known = changes.borrow_and_update().clone();
        let data_dir = data_dir.to_owned();
        // An fsync must not hold up the monitor, which shares this task.
        let written = tokio::task::spawn_blocking(move || known.write(&data_dir)).await;
        if let Ok(Err(error)) = written {
            tracing::warn!(error = %format!("{error:#}"), "failed to record the API servers");
        }
    }
}

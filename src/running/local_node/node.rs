//! The node components of `pintle up` and `pintle join`: container runtime, kubelet, kube-proxy and cluster DNS, each
//! under its own identity.
//!
//! ```text
//! runtime ◀── CRI socket ── kubelet ──▶ API server ◀── proxy, routes, DNS
//! ```
//! Containers keep running when the process exits; the next start adopts them.

use std::future::Future;
use std::path::PathBuf;
use std::sync::Arc;

use addons::annotations::NodeAnnotations;
use addons::host_ports::HostPorts;
use anyhow::{Context, anyhow};
use apiserver::server::Server;
use kube::Client;
use proxy::uplink::Uplink;
use proxy::{HostPortSource, Proxy, Reserved};
use reconcile::supervise;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::dns::{self, ZONE};
use super::node_config::NodeConfig;
use super::{addon_agents, daemons, node_name, node_network, offline, standard_paths};
use crate::state::settings::addons::Addon;
use crate::state::settings::role_args::path_flag;
use crate::state::settings::service_cidr::ServiceCidr;

/// Hard eviction thresholds. The Kubernetes default of 10% free disk is more than many healthy laptops have.
const DEFAULT_EVICTION_HARD: &str =
    "memory.available<100Mi,nodefs.available<1Gi,nodefs.inodesFree<1%,pid.available<5%";
/// A file in the data directory: which ports Services had before pods.
const PORT_OWNERS: &str = "runtime/port-owners.json";

impl NodeConfig {
    /// The kubelet's HTTPS port.
    pub(crate) fn kubelet_port(&self) -> anyhow::Result<u16> {
        Ok(self.roles.kubelet(Vec::new())?.port)
    }

    fn kubelet(
        &self,
        tls: &KubeletTlsConfig,
        services: ServiceCidr,
    ) -> anyhow::Result<kubelet::Config> {
        let mut own = vec![
            format!("--cluster-dns={}", services.dns()),
            format!("--cluster-domain={ZONE}"),
            format!("--eviction-hard={DEFAULT_EVICTION_HARD}"),
            "--seccomp-default=true".to_owned(),
        ];
        own.extend(
            self.manifests
                .as_deref()
                .map(|path| path_flag("pod-manifest-path", path)),
        );
        let mut config = self.roles.kubelet(own)?;
        config
            .certificate
            .get_or_insert_with(|| (tls.cert_file.clone(), tls.key_file.clone()));
        config
            .client_ca_file
            .get_or_insert_with(|| tls.client_ca_file.clone());
        config.node_name = self.name.clone();
        config.node_ips = self.addresses().values().collect();
        config.external_ips = self.address_flags.external();
        config.runtime_endpoint = self.endpoint();
        config.root_dir = self.data_dir.join("kubelet");
        config.pod_logs_dir = self.data_dir.join("logs");
        config.cgroup_root = self.id.cgroup_root();
        Ok(config)
    }
}

/// TLS files of the kubelet's HTTPS server.
#[derive(Clone, Debug)]
pub(crate) struct KubeletTlsConfig {
    /// The serving certificate.
    pub(crate) cert_file: PathBuf,
    /// The private key of the serving certificate.
    pub(crate) key_file: PathBuf,
    /// The CA that verifies client certificates.
    pub(crate) client_ca_file: PathBuf,
}

/// The server that runs in a node's process.
pub(crate) struct OwnServer {
    pub(crate) server: Arc<Server>,
    pub(crate) agents: addon_agents::Context,
}

/// What a node's machine is to the cluster.
pub(crate) enum Role {
    Server(OwnServer),
    /// A worker, with the annotations in which its agents report.
    Worker(NodeAnnotations),
}

/// Starts the node's components with the kubelet's and kube-proxy's clients. The returned set
/// yields an error for the runtime or the kubelet when it exits.
pub(crate) fn start(
    client: Client,
    proxy: Client,
    role: Role,
    tls: &KubeletTlsConfig,
    node_config: &NodeConfig,
    services: ServiceCidr,
    stop: &CancellationToken,
) -> anyhow::Result<JoinSet<anyhow::Error>> {
    node_name::record(&node_config.data_dir, &node_config.name)?;
    offline::record(&node_config.data_dir, node_config.address);
    let pods = node_config.pods;
    tokio::spawn(pods.report_exhaustion(client.clone(), node_config.name.clone()));
    // CNI plugins may route pod addresses that are not known here.
    let restricts_forwarding = node_config.has_own_bridge() && node_config.firewall_rules;
    for family in pods.ranges.families().values() {
        // kube-proxy enables forwarding also for a family whose address is still missing.
        let address = node_config
            .addresses()
            .get(family)
            .unwrap_or(node_config.address);
        let range = services
            .0
            .get(family)
            .with_context(|| format!("the Service CIDR {services} lacks {family}"))?;
        let forwarded = pods.ranges.get(family).filter(|_| restricts_forwarding);
        let uplink = Uplink::prepare(address, range, forwarded, &node_config.id.firewall_dir())
            .context("failed to record the state of IP forwarding")?;
        tokio::spawn(uplink.run(stop.clone()));
    }
    node_network::start(node_config, proxy.clone(), client.clone(), stop.clone())?;
    let mut components = JoinSet::new();
    if node_config.runtime.is_none() {
        tokio::spawn(super::pod_cidr::enforce(proxy.clone(), node_config.clone()));
        let mut settings = node_config.id.runtime(&node_config.data_dir);
        settings.images.registries = Some(node_config.registries.clone());
        settings.images.own = Some(crate::running::own_image::on_demand());
        settings.network.cni_conf_dir = node_config.network.conf_dir.clone();
        settings.network.mode = node_config.network.mode;
        settings.handlers = node_config.handlers.clone();
        let serving = runtime::serve(settings, stop.clone());
        spawn_component(&mut components, "container runtime", serving);
        if let Some(directory) = node_config.images.clone() {
            let importing = super::images_dir::follow(directory, node_config.endpoint());
            tokio::spawn(stop.clone().run_until_cancelled_owned(importing));
        }
    }
    let (mut config, shutdown) = (
        node_config.kubelet(tls, services)?,
        node_config.shutdown.subscribe(),
    );
    standard_paths::take(node_config, &mut config);
    let (server, mut context) = match role {
        Role::Server(own) => (Some(own.server), own.agents),
        Role::Worker(annotations) => (None, worker_context(proxy.clone(), annotations)),
    };
    let annotations = context.annotations.clone();
    let reporting = node_network::report_plugins(node_config.clone(), client.clone(), annotations);
    tokio::spawn(stop.clone().run_until_cancelled_owned(reporting));
    context.reserved_ports.push(config.port);
    let mut reserved = Reserved::new(
        context.reserved_ports.clone(),
        [services.networks(), pods.networks()].concat(),
    );
    if node_config.has_own_bridge() {
        let network = node_config.runtime_network();
        reserved = reserved.with_host_ports(HostPortSource {
            list: Arc::new(move || network.host_ports()),
            record: node_config.data_dir.join(PORT_OWNERS),
        });
    }
    let (owners, reader, name) = (
        context.port_owners.clone(),
        client.clone(),
        node_config.name.clone(),
    );
    let has_gateway = server.is_some();
    let restoring = async move { owners.restore(reader, &name, has_gateway).await };
    tokio::spawn(stop.clone().run_until_cancelled_owned(restoring));
    if !has_gateway {
        tokio::spawn(daemons::Kind::Gateway.end(node_config.id));
    }
    let hooks = addon_agents::start(context, client.clone(), node_config, services, stop);
    let serving = config.serve(client, stop.clone(), shutdown, hooks);
    spawn_component(&mut components, "kubelet", serving);
    // A server has started it before its store.
    if node_config.firewall_rules && server.is_none() {
        tokio::spawn(super::firewall::of(node_config).run(
            node_config.pod_networks(),
            node_config.other_nodes.subscribe(),
            stop.clone(),
        ));
    }
    let local_dns = dns::start(proxy.clone(), server, node_config, services, stop);
    node_network::settle_proxy_rules(node_config)
        .context("failed to remove the rules of Services")?;
    if node_config.replaced.has(Addon::KubeProxy) {
        tokio::spawn(local_dns);
        return Ok(components);
    }
    crate::running::metrics::export_proxy();
    let [health, metrics] = node_config.roles.proxy_addresses();
    let ports = proxy::run::serve_ports(proxy.clone(), node_config.name.clone(), health, metrics);
    tokio::spawn(stop.clone().run_until_cancelled_owned(ports));
    let rules = Proxy {
        node: node_config.name.clone(),
        pods: node_config.pod_networks(),
        ..node_config.roles.proxy()?
    };
    let stop = stop.clone();
    tokio::spawn(async move {
        // Rules without an adopted DNS server would take it from the pods.
        let rules = rules.guarded(local_dns.await, reserved);
        supervise(vec![Arc::new(rules)], proxy, stop).await;
    });
    Ok(components)
}

fn worker_context(client: Client, annotations: NodeAnnotations) -> addon_agents::Context {
    addon_agents::Context {
        client,
        annotations,
        may_enforce_policies: true,
        reserved_ports: Vec::new(),
        port_owners: HostPorts::recorded(),
    }
}

/// Spawns a component and turns its exit into an error, which the caller ignores during shutdown.
fn spawn_component<E: std::error::Error + Send + Sync + 'static>(
    components: &mut JoinSet<anyhow::Error>,
    name: &'static str,
    work: impl Future<Output = Result<(), E>> + Send + 'static,
) {
    components.spawn(async move {
        match work.await {
            Ok(()) => anyhow!("{name} exited"),
            Err(error) => anyhow::Error::new(error).context(name),
        }
    });
}

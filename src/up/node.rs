//! This machine as a node: container runtime, kubelet, service proxy and DNS, each under its own identity.
//!
//! ```text
//! runtime ◀── CRI, a socket ── kubelet ──▶ API server ◀── proxy, routes, DNS
//! ```
//! Containers go on when this ends; the next start takes them over.

use std::future::Future;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::anyhow;
use apiserver::server::Server;
use dns::Dns;
use kube::Client;
use kubelet::thresholds::{Least, Thresholds};
use proxy::Proxy;
use proxy::firewall::Firewall;
use proxy::routes::PodRoutes;
use reconcile::{Loop, supervise};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::identity::NodeId;
use super::place::Place;
use super::rights;

/// Where pods have their addresses from; each node has a part of it.
pub(crate) const CLUSTER_CIDR: &str = "10.244.0.0/16";
/// The address of the Service by which pods find the DNS server.
const DNS_ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 96, 0, 10));
const ZONE: &str = "cluster.local";
/// The default bridge of the CNI `bridge` plugin, which another runtime attaches pods to.
const CNI_BRIDGE: &str = "cni0";

/// What has to stay free. Upstream wants a tenth of the disk, which many laptops that work well do not have.
const ENOUGH: Thresholds = Thresholds {
    memory: Least::Amount(100 << 20),
    disk: Least::Amount(1 << 30),
    files: Least::Percent(1),
    processes: Least::Percent(5),
};

impl Place {
    /// The socket of the container runtime, as kubelets are told it.
    pub(crate) fn endpoint(&self) -> String {
        let own = || format!("unix://{}", self.id.socket().display());
        self.runtime.clone().unwrap_or_else(own)
    }

    fn kubelet(&self, papers: &Papers) -> kubelet::Settings {
        kubelet::Settings {
            node_ips: vec![self.address],
            root_dir: self.data_dir.join("kubelet"),
            pod_logs_dir: self.data_dir.join("logs"),
            cluster_dns: vec![DNS_ADDRESS.to_string()],
            cluster_domain: ZONE.to_owned(),
            cgroup_root: self.id.cgroup_root(),
            eviction_hard: ENOUGH,
            seccomp_default: true,
            certificate: Some(papers.shown.clone()),
            client_ca_file: Some(papers.authority.clone()),
            ..kubelet::Settings::new(self.name.clone(), self.endpoint())
        }
    }
}

/// By what a kubelet and those who ask it know each other.
#[derive(Clone, Debug)]
pub(crate) struct Papers {
    /// What it shows: the paths of a certificate and its key.
    pub(crate) shown: (PathBuf, PathBuf),
    /// The authority of the clients that may ask it.
    pub(crate) authority: PathBuf,
}

/// The settings of a node's embedded runtime.
pub(crate) fn runtime(data_dir: &Path, id: NodeId) -> runtime::Settings {
    let mut settings =
        runtime::Settings::new(id.socket(), data_dir.join("runtime"), id.state_dir());
    settings.network.cluster_cidr = Some(CLUSTER_CIDR.to_owned());
    settings
}

/// The exceptions that a node needs in the host's firewall.
pub(crate) fn firewall(id: NodeId, embedded: bool) -> Firewall {
    Firewall {
        interface: match embedded {
            true => runtime::network::Settings::new("").bridge,
            false => CNI_BRIDGE.to_owned(),
        },
        cluster_cidr: CLUSTER_CIDR.parse().expect("it is a CIDR"),
        state_dir: id.firewall_dir(),
    }
}

/// Starts all parts, with the clients of kubelet and proxy. Whichever ends before `stop` is told by what is returned,
/// with why.
pub(crate) fn start(
    client: Client,
    proxy: Client,
    papers: &Papers,
    place: &Place,
    stop: &CancellationToken,
) -> anyhow::Result<JoinSet<anyhow::Error>> {
    let mut parts = JoinSet::new();
    if place.runtime.is_none() {
        let mut settings = runtime(&place.data_dir, place.id);
        settings.images.registries = Some(place.registries.clone());
        let serving = runtime::serve(settings, stop.clone());
        keep(&mut parts, "the container runtime", serving);
    }
    let serving = kubelet::serve(place.kubelet(papers), client, stop.clone());
    keep(&mut parts, "the kubelet", serving);
    if place.firewall_rules {
        tokio::spawn(firewall(place.id, place.runtime.is_none()).run(stop.clone()));
    }
    let pods = CLUSTER_CIDR
        .parse()
        .map_err(|error| anyhow!("{CLUSTER_CIDR}: {error}"))?;
    let node = place.name.clone();
    let routes = PodRoutes { node: node.clone() };
    let rules = Proxy {
        node,
        pods: vec![pods],
        ..Proxy::default()
    };
    let loops: Vec<Arc<dyn Loop>> = vec![Arc::new(rules), Arc::new(routes)];
    tokio::spawn(supervise(loops, proxy, stop.clone()));
    Ok(parts)
}

/// Starts the DNS server, which one node of a cluster has.
pub(crate) fn names(server: &Arc<Server>, place: &Place, stop: &CancellationToken) {
    let dns = Dns {
        // Any port: pods ask the Service.
        listen: SocketAddr::new(place.address, 0),
        zone: ZONE.to_owned(),
        cluster_ip: DNS_ADDRESS,
        node: place.name.clone(),
        resolv_conf: "/etc/resolv.conf".into(),
    };
    let (server, stop) = (server.clone(), stop.clone());
    tokio::spawn(async move {
        match rights::dns(&server).await {
            Ok(client) => supervise(vec![Arc::new(dns)], client, stop).await,
            Err(error) => tracing::error!(%error, "pods have no names for Services"),
        }
    });
}

/// Runs a part whose end is told, but for one that was asked for.
fn keep<E: std::error::Error + Send + Sync + 'static>(
    parts: &mut JoinSet<anyhow::Error>,
    name: &'static str,
    work: impl Future<Output = Result<(), E>> + Send + 'static,
) {
    parts.spawn(async move {
        match work.await {
            Ok(()) => anyhow!("{name} has ended"),
            Err(error) => anyhow::Error::new(error).context(name),
        }
    });
}

//! Cluster DNS: every node runs a server for its own pods, with kube-proxy's identity. Those on the cluster's servers
//! are also the endpoints of the `kube-dns` Service.

use std::net::SocketAddr;
use std::sync::Arc;

use apiserver::server::Server;
use dns::{Dns, NodeDns, Ports};
use kube::Client;
use proxy::LocalDns;
use reconcile::supervise;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::daemons::Kind;
use super::node_config::NodeConfig;
use crate::running::rbac;
use crate::state::settings::addons::Addon;
use crate::state::settings::service_cidr::ServiceCidr;

/// The cluster domain.
pub(super) const ZONE: &str = "cluster.local";
/// Where a CNI plugin may take pods' addresses from, beside the cluster CIDR.
const PRIVATE_NETWORKS: [&str; 5] = [
    "10.0.0.0/8",
    "100.64.0.0/10",
    "172.16.0.0/12",
    "192.168.0.0/16",
    "fc00::/7",
];

/// Starts or adopts this node's DNS server. The result holds its addresses while it serves, so those of an adopted one
/// from the start.
pub(super) fn start(
    proxy: Client,
    server: Option<Arc<Server>>,
    node_config: &NodeConfig,
    services: ServiceCidr,
    stop: &CancellationToken,
) -> impl Future<Output = watch::Receiver<Option<LocalDns>>> + use<> {
    let (address, cluster_ip) = (node_config.address, services.dns());
    let dns = Dns {
        // Any port: pods use the Service.
        listen: SocketAddr::new(address, 0),
        zone: ZONE.to_owned(),
        cluster_ip,
        node: node_config.name.clone(),
        resolv_conf: "/etc/resolv.conf".into(),
    };
    let (sender, receiver) = watch::channel(None);
    crate::running::metrics::export_dns(receiver.clone());
    let report = move |ports: Option<Ports>| {
        sender.send_replace(ports.map(|ports| LocalDns {
            cluster_ip,
            udp: SocketAddr::new(address, ports.udp),
            tcp: SocketAddr::new(address, ports.tcp),
        }));
    };
    let own = node_config.pods.to_string();
    let has_other_pods =
        !node_config.has_own_bridge() || !node_config.runtime_network().plugin_pods().is_empty();
    let others = PRIVATE_NETWORKS.iter().filter(|_| has_other_pods);
    let networks = others.copied().chain(own.split(','));
    let networks = networks.filter_map(|it| it.parse().ok()).collect();
    let (id, stop) = (node_config.id, stop.clone());
    // Only the built-in kube-proxy leads pods to a server that is not published.
    let replaced = &node_config.replaced;
    let is_off = replaced.has(Addon::Dns) || (replaced.has(Addon::KubeProxy) && server.is_none());
    async move {
        if is_off {
            if let Some(server) = &server {
                allow_nodes(server, &stop);
            }
            Kind::Dns.end(id).await;
            return receiver;
        }
        let daemon = Kind::Dns.adopt(id).await;
        let dns = NodeDns::new(dns, None, report)
            .only_for(networks)
            .in_daemon(daemon);
        tokio::spawn(async move {
            let granted = async {
                let server = server?;
                rbac::nodes(&server, &stop).await;
                Some(rbac::dns(&server, &stop).await)
            };
            let publisher = stop.run_until_cancelled(granted).await.flatten();
            supervise(vec![Arc::new(dns.published_by(publisher))], proxy, stop).await;
        });
        receiver
    }
}

/// On a server without a DNS server: creates the roles that joined nodes need.
pub(crate) fn allow_nodes(server: &Arc<Server>, stop: &CancellationToken) {
    let (server, stop) = (server.clone(), stop.clone());
    tokio::spawn(async move { stop.run_until_cancelled(rbac::nodes(&server, &stop)).await });
}

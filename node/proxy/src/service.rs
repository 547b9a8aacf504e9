//! The proxy's model of a Service: the fields that rules are built from.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use k8s_openapi::api::core::v1 as core;
use nftables::Prefix;

/// The limit on external addresses times ports, for Services that the API server has not checked for it.
const EXTERNAL_PAIRS_MAX: usize = 65_536;
/// The field manager of the add-on that gives LoadBalancer Services the nodes' addresses.
const BUILT_IN_BALANCER: &str = "pintle-load-balancer";
/// The older form of `loadBalancerSourceRanges`, which Kubernetes leaves to the load balancer.
const SOURCE_RANGES: &str = "service.beta.kubernetes.io/load-balancer-source-ranges";

/// The relevant fields of a Service. Services without addresses of their own have no ports here: nothing is to be done
/// for them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Service {
    pub(crate) ports: Vec<Port>,
    pub(crate) cluster_ips: Vec<IpAddr>,
    pub(crate) external_ips: Vec<IpAddr>,
    pub(crate) balancer_ips: Vec<IpAddr>,
    /// Whether the add-on has written `balancer_ips`.
    pub(crate) has_built_in_balancer: bool,
    /// Whether it has a class, or another controller has written its status.
    pub(crate) has_outside_balancer: bool,
    /// Whether it has a `loadBalancerIP`.
    pub(crate) requests_balancer_ip: bool,
    /// The external addresses, protocols and ports that [`crate::guard`] withholds.
    pub(crate) excluded: BTreeSet<(IpAddr, u8, u16)>,
    /// The protocols and ports that it had on this node before a pod asked for them as host ports.
    pub(crate) contested: BTreeSet<(u8, u16)>,
    /// For Events; only if it is exposed.
    pub(crate) uid: Option<String>,
    /// `loadBalancerSourceRanges`; empty allows all clients.
    pub(crate) source_ranges: Vec<Prefix>,
    /// `internalTrafficPolicy` is `Local`.
    pub(crate) internal_local: bool,
    /// `externalTrafficPolicy` is `Local`.
    pub(crate) external_local: bool,
    /// The timeout of session affinity.
    pub(crate) affinity: Option<Duration>,
    /// The `healthCheckNodePort`.
    pub(crate) health_port: Option<u16>,
    pub(crate) has_selector: bool,
    /// For `kube-dns`: the server that takes precedence over the endpoints.
    pub(crate) local_dns: Option<LocalDns>,
    /// For `kubernetes`: the endpoints that replace the one on this machine while it is down.
    pub(crate) standby_api_servers: Vec<SocketAddr>,
}

/// A cluster DNS server that runs in the proxy's process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LocalDns {
    /// The address that pods send their queries to.
    pub cluster_ip: IpAddr,
    /// Where the server listens for UDP.
    pub udp: SocketAddr,
    /// Where it listens for TCP.
    pub tcp: SocketAddr,
}

/// A port of a Service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Port {
    pub(crate) name: String,
    pub(crate) protocol: u8,
    pub(crate) port: u16,
    pub(crate) node_port: Option<u16>,
}

/// The IP protocol number; `None` for a protocol that Kubernetes does not support.
pub(crate) fn protocol(name: Option<&str>) -> Option<u8> {
    match name.unwrap_or("TCP") {
        "TCP" => Some(nftables::TCP),
        "UDP" => Some(nftables::UDP),
        "SCTP" => Some(nftables::SCTP),
        _ => None,
    }
}

/// `None` unless the number is a valid port.
pub(crate) fn port(number: i32) -> Option<u16> {
    u16::try_from(number).ok().filter(|number| *number > 0)
}

impl Service {
    /// Extracts the fields that the proxy needs. Values that do not parse are skipped: the API server validates them.
    pub(crate) fn of(object: core::Service) -> Self {
        let spec = object.spec.unwrap_or_default();
        let headless = matches!(spec.cluster_ip.as_deref(), None | Some("" | "None"));
        if headless || spec.type_.as_deref() == Some("ExternalName") {
            return Self::default();
        }
        let ports = spec
            .ports
            .unwrap_or_default()
            .into_iter()
            .filter_map(|one| {
                Some(Port {
                    name: one.name.unwrap_or_default(),
                    protocol: protocol(one.protocol.as_deref())?,
                    port: port(one.port)?,
                    node_port: one.node_port.and_then(port),
                })
            });
        let ingress = object.status.and_then(|status| status.load_balancer);
        let ingress = ingress
            .and_then(|balancer| balancer.ingress)
            .unwrap_or_default();
        let has_ingress = !ingress.is_empty();
        // With `ipMode: Proxy`, traffic must pass through the load balancer.
        let balancer_ips = ingress
            .into_iter()
            .filter(|one| one.ip_mode.as_deref() != Some("Proxy"))
            .filter_map(|one| one.ip);
        let cluster_ips = spec
            .cluster_ips
            .or_else(|| spec.cluster_ip.map(|ip| vec![ip]));
        let balanced = spec.type_.as_deref() == Some("LoadBalancer");
        let external = balanced || spec.type_.as_deref() == Some("NodePort");
        let external = external
            || spec
                .external_ips
                .as_ref()
                .is_some_and(|ips| !ips.is_empty());
        let external_local = external && is_local(spec.external_traffic_policy.as_deref());
        let timeout = spec
            .session_affinity_config
            .and_then(|config| config.client_ip?.timeout_seconds)
            .and_then(|seconds| u64::try_from(seconds).ok())
            .unwrap_or(10_800);
        let sticky = spec.session_affinity.as_deref() == Some("ClientIP");
        let mut service = Self {
            ports: ports.collect(),
            cluster_ips: addresses(cluster_ips.unwrap_or_default()),
            external_ips: addresses(spec.external_ips.unwrap_or_default()),
            balancer_ips: addresses(balancer_ips),
            source_ranges: spec
                .load_balancer_source_ranges
                .unwrap_or_default()
                .iter()
                .filter_map(|range| source_range(range))
                .collect(),
            internal_local: is_local(spec.internal_traffic_policy.as_deref()),
            external_local,
            requests_balancer_ip: spec.load_balancer_ip.is_some_and(|it| !it.is_empty()),
            affinity: sticky.then(|| Duration::from_secs(timeout)),
            health_port: spec
                .health_check_node_port
                .and_then(port)
                .filter(|_| balanced && external_local),
            has_selector: spec.selector.is_some_and(|labels| !labels.is_empty()),
            ..Self::default()
        };
        for ips in [&mut service.external_ips, &mut service.balancer_ips] {
            if ips.len() * service.ports.len() > EXTERNAL_PAIRS_MAX {
                let (namespace, name) = (&object.metadata.namespace, &object.metadata.name);
                tracing::warn!(
                    namespace,
                    name,
                    "ignoring the external addresses of a Service: with its ports they make more than {EXTERNAL_PAIRS_MAX} pairs"
                );
                ips.clear();
            }
        }
        if service.is_exposed() {
            let mut managers = object.metadata.managed_fields.iter().flatten();
            service.has_built_in_balancer = managers.any(|entry| {
                let mut fields = entry.fields_v1.iter();
                entry.manager.as_deref() == Some(BUILT_IN_BALANCER)
                    && fields.any(|it| it.0.pointer("/f:status/f:loadBalancer/f:ingress").is_some())
            });
            service.uid = object.metadata.uid;
        }
        service.has_outside_balancer =
            spec.load_balancer_class.is_some() || (has_ingress && !service.has_built_in_balancer);
        if balanced && !service.has_outside_balancer && service.source_ranges.is_empty() {
            let annotations = object.metadata.annotations.unwrap_or_default();
            let listed = annotations.get(SOURCE_RANGES).map_or("", String::as_str);
            service.source_ranges = listed.split(',').filter_map(source_range).collect();
        }
        service
    }

    /// Whether it has external addresses or node ports.
    pub(crate) fn is_exposed(&self) -> bool {
        !self.external_ips.is_empty()
            || !self.balancer_ips.is_empty()
            || self.ports.iter().any(|it| it.node_port.is_some())
    }
}

/// Accepts leading zeros, which older Services may have: without its ranges, a Service is open to all clients.
fn source_range(text: &str) -> Option<Prefix> {
    let (address, length) = gocompat::net::parse_cidr_sloppy(text.trim())?;
    Prefix::new(address, length).ok()
}

fn is_local(policy: Option<&str>) -> bool {
    policy == Some("Local")
}

fn addresses(texts: impl IntoIterator<Item = String>) -> Vec<IpAddr> {
    texts
        .into_iter()
        .filter_map(|text| text.parse().ok())
        .collect()
}

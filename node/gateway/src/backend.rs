//! Backends: the endpoints of a Service's port. They change without a new routing table.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};

use k8s_openapi::api::core::v1::Service;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use kube::ResourceExt as _;
use nginxcompat::permissions::Permissions;
use parking_lot::RwLock;
use reconcile::informer::Key;
use serde::{Deserialize, Serialize};

use crate::backend_tls::{BackendTls, Connector};
use crate::rule::ServicePort;

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ServiceInfo {
    pub(crate) ports: Vec<PortInfo>,
    /// The primary one comes first.
    pub(crate) cluster_ips: Vec<IpAddr>,
    pub(crate) external_name: Option<String>,
    /// The annotation by which another controller would restrict the access to it.
    pub(crate) protection: Option<String>,
}

/// A TCP port of a Service.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct PortInfo {
    pub(crate) name: String,
    pub(crate) number: i32,
    /// The port at an external name.
    pub(crate) target: u16,
    pub(crate) app_protocol: String,
}

impl ServiceInfo {
    pub(crate) fn of(service: Service) -> Self {
        let annotations = service.metadata.annotations.iter().flatten();
        let protection =
            api::ingress::service_protection(annotations.map(|(key, value)| (&**key, &**value)));
        let spec = service.spec.unwrap_or_default();
        let ports = spec.ports.into_iter().flatten();
        let ports = ports.filter(|it| it.protocol.as_deref().is_none_or(|it| it == "TCP"));
        let ports = ports.map(|port| {
            let target = match port.target_port {
                Some(IntOrString::Int(number)) => number,
                _ => port.port,
            };
            PortInfo {
                name: port.name.unwrap_or_default(),
                number: port.port,
                target: target.try_into().unwrap_or_default(),
                app_protocol: port.app_protocol.unwrap_or_default(),
            }
        });
        let cluster_ips = spec
            .cluster_ips
            .unwrap_or_else(|| Vec::from_iter(spec.cluster_ip));
        Self {
            protection: protection.map(str::to_owned),
            ports: ports.collect(),
            cluster_ips: cluster_ips
                .iter()
                .filter_map(|it| it.parse().ok())
                .collect(),
            external_name: spec
                .external_name
                .filter(|_| spec.type_.as_deref() == Some("ExternalName")),
        }
    }

    /// An ExternalName Service need not list its ports.
    pub(crate) fn port(&self, wanted: &ServicePort) -> Option<Cow<'_, PortInfo>> {
        let listed = self.ports.iter().find(|port| match wanted {
            ServicePort::Number(number) => port.number == *number,
            ServicePort::Name(name) => port.name == *name,
        });
        match (listed, wanted, &self.external_name) {
            (None, &ServicePort::Number(number), Some(_)) => Some(Cow::Owned(PortInfo {
                number,
                target: number.try_into().ok()?,
                ..PortInfo::default()
            })),
            _ => listed.map(Cow::Borrowed),
        }
    }
}

/// An EndpointSlice.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Slice {
    service: String,
    ports: Vec<(String, u16)>,
    /// The endpoints that serve, whether each is ready, and the name of its pod.
    endpoints: Vec<(IpAddr, bool, Option<String>)>,
}

impl Slice {
    pub(crate) fn of(slice: EndpointSlice) -> Self {
        let service = slice.labels().get("kubernetes.io/service-name").cloned();
        let ports = slice.ports.into_iter().flatten();
        let ports =
            ports.filter_map(|it| Some((it.name.unwrap_or_default(), it.port?.try_into().ok()?)));
        // The "names" of an FQDN slice are not checked for loopback addresses.
        let endpoints = slice.endpoints.filter(|_| slice.address_type != "FQDN");
        let endpoints = endpoints.into_iter().flatten().filter_map(|endpoint| {
            let conditions = endpoint.conditions.unwrap_or_default();
            let is_ready = conditions.ready != Some(false);
            let ip = IpAddr::to_canonical(&endpoint.addresses.first()?.parse().ok()?);
            let pod = endpoint.target_ref.and_then(|it| it.name);
            (is_ready || conditions.serving == Some(true)).then_some((ip, is_ready, pod))
        });
        Self {
            service: service.unwrap_or_default(),
            ports: ports.collect(),
            endpoints: endpoints.collect(),
        }
    }
}

/// For each Service, the addresses of its endpoints that are left out.
pub(crate) type ForeignEndpoints = BTreeMap<Key, BTreeSet<IpAddr>>;

/// The unlisted endpoints that are another namespace's pod, or a cluster IP. Whoever writes an EndpointSlice can name
/// any address and forge its labels, so only the pods tell. `pods` has the addresses of each.
pub(crate) fn foreign_endpoints(
    slices: &[(Key, Arc<Slice>)],
    pods: &[(Key, Arc<Vec<IpAddr>>)],
    services: &[(Key, Arc<ServiceInfo>)],
    permissions: &Permissions,
) -> ForeignEndpoints {
    let of_pods = pods
        .iter()
        .flat_map(|(key, addresses)| addresses.iter().map(|it| (*it, &*key.namespace)));
    let of_pods: HashSet<(IpAddr, &str)> = of_pods.collect();
    let cluster_ips = services.iter().flat_map(|it| &it.1.cluster_ips).copied();
    let internal: HashSet<IpAddr> = cluster_ips.chain(of_pods.iter().map(|it| it.0)).collect();
    let mut foreign = ForeignEndpoints::new();
    for (key, slice) in slices {
        for &(address, ..) in &slice.endpoints {
            // A stale status may give an address to a second pod, which must not cut off the one that has it.
            if internal.contains(&address)
                && !of_pods.contains(&(address, &*key.namespace))
                && !permissions.lists_backend_host(&address.to_string())
            {
                let service = Key {
                    namespace: key.namespace.clone(),
                    name: slice.service.clone(),
                };
                foreign.entry(service).or_default().insert(address);
            }
        }
    }
    foreign
}

/// How a backend differs from a plain Service.
#[derive(Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Transport {
    pub(crate) tls: Option<BackendTls>,
    /// Its addresses come from DNS, and may lead back to the gateway.
    pub(crate) is_external: bool,
}

#[derive(Default)]
pub(crate) struct Backend {
    pub(crate) is_http2: bool,
    pub(crate) is_external: bool,
    pub(crate) tls: Option<Box<Connector>>,
    endpoints: RwLock<Vec<SocketAddr>>,
    turn: AtomicUsize,
}

impl Backend {
    pub(crate) fn new(is_http2: bool, transport: Transport) -> Arc<Self> {
        Arc::new(Self {
            is_http2,
            is_external: transport.is_external,
            tls: transport
                .tls
                .map(|it| Box::new(Connector::new(it, is_http2))),
            ..Self::default()
        })
    }

    pub(crate) fn transport(&self) -> Transport {
        Transport {
            tls: self.tls.as_ref().map(|it| it.settings.clone()),
            is_external: self.is_external,
        }
    }

    pub(crate) fn has_endpoints(&self) -> bool {
        !self.endpoints.read().is_empty()
    }

    pub(crate) fn endpoints(&self) -> Vec<SocketAddr> {
        self.endpoints.read().clone()
    }

    pub(crate) fn set_endpoints(&self, endpoints: Vec<SocketAddr>) {
        *self.endpoints.write() = endpoints;
    }

    /// The endpoint, if there is exactly one.
    pub(crate) fn sole_endpoint(&self) -> Option<SocketAddr> {
        let endpoints = self.endpoints.read();
        (endpoints.len() == 1).then(|| endpoints[0])
    }

    pub(crate) fn has_endpoint(&self, is_wanted: impl Fn(SocketAddr) -> bool) -> bool {
        self.endpoints.read().iter().copied().any(is_wanted)
    }

    /// The next wanted endpoint in turn.
    pub(crate) fn next(&self, is_wanted: impl Fn(SocketAddr) -> bool) -> Option<SocketAddr> {
        let endpoints = self.endpoints.read();
        let start = self
            .turn
            .fetch_add(1, Ordering::Relaxed)
            .checked_rem(endpoints.len())?;
        let all = endpoints[start..].iter().chain(&endpoints[..start]);
        let Some((skipped, found)) = all.enumerate().find(|(_, it)| is_wanted(**it)) else {
            self.turn.fetch_sub(1, Ordering::Relaxed);
            return None;
        };
        if skipped > 0 {
            // Otherwise this endpoint would get the whole share of the skipped ones.
            self.turn.fetch_add(skipped, Ordering::Relaxed);
        }
        Some(*found)
    }
}

/// The backends that tables refer to, by Service, then by the port's name and protocol. Those with given addresses
/// are under their host name, without a namespace.
#[derive(Default)]
pub(crate) struct Backends(BTreeMap<Key, Vec<(String, Weak<Backend>)>>);

impl Backends {
    /// The backend at a host, which now has these addresses.
    pub(crate) fn at(
        &mut self,
        (host, port): (&str, u16),
        addresses: &[IpAddr],
        is_http2: bool,
        transport: Transport,
    ) -> Arc<Backend> {
        let key = Key {
            namespace: String::new(),
            name: host.to_owned(),
        };
        let backend = self.get(&key, &port.to_string(), is_http2, transport);
        backend.set_endpoints(
            addresses
                .iter()
                .map(|it| SocketAddr::new(*it, port))
                .collect(),
        );
        backend
    }

    pub(crate) fn get(
        &mut self,
        service: &Key,
        port: &str,
        is_http2: bool,
        transport: Transport,
    ) -> Arc<Backend> {
        let known = self
            .0
            .get(service)
            .into_iter()
            .flatten()
            .filter(|it| it.0 == port);
        if let Some(found) = known
            .filter_map(|it| it.1.upgrade())
            .find(|it| it.is_http2 == is_http2 && it.transport() == transport)
        {
            return found;
        }
        let backend = Backend::new(is_http2, transport);
        let ports = self.0.entry(service.clone()).or_default();
        ports.push((port.to_owned(), Arc::downgrade(&backend)));
        backend
    }

    /// Forgets those that no table uses.
    pub(crate) fn prune(&mut self) {
        self.0.retain(|_, ports| {
            ports.retain(|it| it.1.strong_count() > 0);
            !ports.is_empty()
        });
    }

    /// Sets the ready endpoints, or the terminating ones that still serve if none is ready.
    pub(crate) fn refresh(&self, slices: &[(Key, Arc<Slice>)], foreign: &ForeignEndpoints) {
        let mut by_service: BTreeMap<(&str, &str), Vec<&Slice>> = BTreeMap::new();
        for (key, slice) in slices {
            by_service
                .entry((&key.namespace, &slice.service))
                .or_default()
                .push(slice);
        }
        for (service, ports) in self.0.iter().filter(|it| !it.0.namespace.is_empty()) {
            let slices = by_service.get(&(&service.namespace, &service.name));
            for (name, backend) in ports {
                let mut found = Vec::new();
                for slice in slices.into_iter().flatten() {
                    for (_, port) in slice.ports.iter().filter(|it| it.0 == *name) {
                        found.extend(
                            slice
                                .endpoints
                                .iter()
                                .map(|it| (SocketAddr::new(it.0, *port), it.1, it.2.as_deref())),
                        );
                    }
                }
                if let Some(left_out) = foreign.get(service) {
                    found.retain(|it| !left_out.contains(&it.0.ip()));
                }
                let has_ready = found.iter().any(|it| it.1);
                found.retain(|it| it.1 || !has_ready);
                // A dual-stack pod is in the slices of both families, and counts once.
                let ipv4 = found.iter().filter(|it| it.0.is_ipv4());
                let ipv4: BTreeSet<&str> = ipv4.filter_map(|it| it.2).collect();
                let usable = found
                    .iter()
                    .filter(|it| it.0.is_ipv4() || it.2.is_none_or(|pod| !ipv4.contains(pod)));
                let mut endpoints: Vec<SocketAddr> = usable.map(|it| it.0).collect();
                endpoints.sort_unstable();
                endpoints.dedup();
                if let Some(backend) = backend.upgrade() {
                    backend.set_endpoints(endpoints);
                }
            }
        }
    }
}

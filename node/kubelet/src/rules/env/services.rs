//! Service environment variables: `NAME_SERVICE_HOST`, `NAME_SERVICE_PORT` and the Docker link variables.
//!
//! Source of the names: Kubernetes, `pkg/kubelet/envvars`.

use k8s_openapi::api::core::v1::{Service, ServicePort, ServiceSpec};
use kube::core::ObjectMeta;
use reconcile::informer::{Key, Store};

use super::Variables;

/// The API server's Service, which every pod gets variables for.
const API_SERVICE: (&str, &str) = ("default", "kubernetes");

/// What the kubelet keeps of each of the cluster's Services.
#[derive(Debug)]
pub(crate) struct ServiceAddress {
    cluster_ip: Option<String>,
    ports: Box<[ServicePort]>,
}

impl ServiceAddress {
    pub(crate) fn of(service: Service) -> Self {
        let spec = service.spec.unwrap_or_default();
        Self {
            cluster_ip: spec.cluster_ip,
            ports: spec.ports.unwrap_or_default().into(),
        }
    }

    /// The Services that [`variables`] needs for a namespace.
    pub(crate) fn visible_in(all: &Store<Self>, namespace: &str) -> Vec<Service> {
        let api = Key {
            namespace: API_SERVICE.0.to_owned(),
            name: API_SERVICE.1.to_owned(),
        };
        let mut visible = all.within(namespace);
        if namespace != api.namespace {
            visible.extend(all.get(&api).map(|it| (api, it)));
        }
        visible
            .into_iter()
            .map(|(key, it)| it.to_service(key))
            .collect()
    }

    fn to_service(&self, key: Key) -> Service {
        Service {
            metadata: ObjectMeta {
                namespace: Some(key.namespace),
                name: Some(key.name),
                ..ObjectMeta::default()
            },
            spec: Some(ServiceSpec {
                cluster_ip: self.cluster_ip.clone(),
                ports: Some(self.ports.to_vec()),
                ..ServiceSpec::default()
            }),
            status: None,
        }
    }
}

/// The Service environment variables for pods of `namespace`. Without `links` (`enableServiceLinks`), only those of the
/// API server.
#[must_use]
pub(crate) fn variables(services: &[Service], namespace: &str, links: bool) -> Variables {
    let mut all = Variables::new();
    let key_of = |service: &Service| {
        let metadata = &service.metadata;
        let namespace = metadata.namespace.clone().unwrap_or_default();
        (namespace, metadata.name.clone().unwrap_or_default())
    };
    let is_api_service = |service: &Service| {
        let (namespace, name) = key_of(service);
        (namespace.as_str(), name.as_str()) == API_SERVICE
    };
    // A Service of the same name in the pod's namespace overrides it.
    for service in services.iter().filter(|one| is_api_service(one)) {
        all.extend(service_variables(service, API_SERVICE.1));
    }
    for service in services.iter().filter(|_| links) {
        let (service_namespace, name) = key_of(service);
        if service_namespace == namespace {
            all.extend(service_variables(service, &name));
        }
    }
    all
}

fn service_variables(service: &Service, name: &str) -> Variables {
    let mut all = Variables::new();
    let Some(spec) = &service.spec else {
        return all;
    };
    let ip = spec.cluster_ip.as_deref().unwrap_or_default();
    let ports = spec.ports.as_deref().unwrap_or_default();
    let Some(first) = ports.first().filter(|_| !ip.is_empty() && ip != "None") else {
        return all;
    };
    let prefix = upper(name);
    let mut set = |key: String, value: String| all.insert(key, value.into_bytes());
    set(format!("{prefix}_SERVICE_HOST"), ip.to_owned());
    set(format!("{prefix}_SERVICE_PORT"), first.port.to_string());
    for port in ports {
        if let Some(name) = port.name.as_deref().filter(|name| !name.is_empty()) {
            let key = format!("{prefix}_SERVICE_PORT_{}", upper(name));
            set(key, port.port.to_string());
        }
    }
    let host = if ip.contains(':') {
        format!("[{ip}]")
    } else {
        ip.to_owned()
    };
    let url =
        |port: &ServicePort| format!("{}://{host}:{}", protocol(port).to_lowercase(), port.port);
    set(format!("{prefix}_PORT"), url(first));
    for port in ports {
        let key = format!("{prefix}_PORT_{}_{}", port.port, protocol(port));
        set(format!("{key}_PROTO"), protocol(port).to_lowercase());
        set(format!("{key}_PORT"), port.port.to_string());
        set(format!("{key}_ADDR"), ip.to_owned());
        set(key, url(port));
    }
    all
}

fn protocol(port: &ServicePort) -> &str {
    port.protocol.as_deref().unwrap_or("TCP")
}

fn upper(name: &str) -> String {
    name.to_uppercase().replace('-', "_")
}

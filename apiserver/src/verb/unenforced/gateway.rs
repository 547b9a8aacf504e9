//! Warnings about what the built-in gateway will not do for an Ingress, a Gateway, a route, an ExternalName or a
//! NetworkPolicy.
//!
//! They go by the cached objects. The gateway decides later, and its Events and conditions have the last word.

mod isolation;

use std::collections::BTreeSet;

use api::ingress::CONTROLLER;
use api::unstructured::items;
use nginxcompat::permissions::{
    HOST_OWNERS, PORT_OWNERS, Permissions, PortOwners, Refusal, SHARE_HOSTS_WITH, SHARED_HOSTS,
    service_named,
};
use nginxcompat::{Options, value};
use serde_json::Value;

use self::isolation::Isolation;
use super::strings;
use crate::admission::Lookup;
use crate::object;

/// Each is a response header.
const WARNINGS_MAX: usize = 20;
const NETWORKING: &str = "networking.k8s.io";
const GATEWAY_API: &str = "gateway.networking.k8s.io";
/// The name of the gateway's ConfigMap, and of its Service for the servers' addresses.
pub(super) const NAME: &str = "pintle-gateway";

/// The cluster, for the objects of one namespace.
struct Site<'a> {
    lookup: &'a dyn Lookup,
    namespace: &'a str,
    permissions: Permissions,
    /// The IngressClasses of the built-in gateway.
    classes: Vec<Value>,
    has_one_class: bool,
}

/// The warnings for an object of a group and kind, if it is the built-in gateway's.
pub(super) fn warnings(
    kind: (&str, &str),
    object: &Value,
    namespace: &str,
    lookup: &dyn Lookup,
) -> Vec<String> {
    let site = || Site::new(lookup, namespace);
    let all = match kind {
        (NETWORKING, "Ingress") => site().of_ingress(object),
        (NETWORKING, "NetworkPolicy") => Some(site().of_policy(object)),
        (GATEWAY_API, "Gateway") => site().of_gateway(object),
        (GATEWAY_API, "HTTPRoute" | "GRPCRoute" | "TLSRoute") => site().of_route(object),
        ("", "Service") if object["spec"]["type"] == "ExternalName" => site().of_service(object),
        _ => None,
    };
    all.into_iter().flatten().take(WARNINGS_MAX).collect()
}

impl<'a> Site<'a> {
    fn new(lookup: &'a dyn Lookup, namespace: &'a str) -> Self {
        let mut permissions = Permissions::default();
        let settings = lookup.get("", "configmaps", "kube-system", NAME);
        for (key, text) in strings(&settings.unwrap_or_default()["data"]) {
            permissions.set(key, text.trim());
        }
        let mut classes = lookup.list(NETWORKING, "ingressclasses", "");
        let has_one_class = classes.len() == 1;
        classes.retain(|it| it["spec"]["controller"] == CONTROLLER);
        Self {
            lookup,
            namespace,
            permissions,
            classes,
            has_one_class,
        }
    }

    fn of_ingress(&self, ingress: &Value) -> Option<Vec<String>> {
        let class = format!("IngressClass/{}", self.class_of(ingress)?);
        let annotations = strings(&ingress["metadata"]["annotations"]);
        let (options, findings) = Options::parse(self.namespace, annotations);
        let mut refusals = self.check_ports(&class, [80]);
        let auth = options.access.external.and_then(|it| it.address);
        refusals.extend(auth.and_then(|it| self.check_backend_host(&it.0).err()));
        refusals.extend(self.check_services(services(ingress)));
        for host in hosts(ingress).into_iter().take(WARNINGS_MAX) {
            refusals.extend(self.check_host(host));
        }
        let findings = findings.iter().map(ToString::to_string);
        let mut all = messages(&refusals);
        all.extend(self.wide_rule(ingress));
        all.extend(self.closed_services(services(ingress), None));
        Some(findings.chain(all).collect())
    }

    fn of_gateway(&self, gateway: &Value) -> Option<Vec<String>> {
        self.is_served(gateway).then_some(())?;
        let user = format!("Gateway/{}/{}", self.namespace, object::name(gateway));
        let listeners = items(&gateway["spec"]["listeners"]).iter();
        let ports = listeners.filter_map(|it| it["port"].as_u64()?.try_into().ok());
        Some(messages(&self.check_ports(&user, ports)))
    }

    fn of_route(&self, route: &Value) -> Option<Vec<String>> {
        let mut all = messages(&self.check_services(self.backends(route)));
        all.extend(self.closed_services(self.backends(route), None));
        (!all.is_empty() && self.is_attached(route)).then_some(all)
    }

    /// For a policy that is written after the Ingresses and HTTPRoutes of its namespace.
    fn of_policy(&self, policy: &Value) -> Vec<String> {
        let mut ingresses = self.lookup.list(NETWORKING, "ingresses", self.namespace);
        ingresses.retain(|it| self.class_of(it).is_some());
        let mut routes = self.lookup.list(GATEWAY_API, "httproutes", self.namespace);
        routes.retain(|it| self.is_attached(it));
        let routed = routes.iter().flat_map(|it| self.backends(it));
        self.closed_services(
            ingresses.iter().flat_map(services).chain(routed),
            Some(policy),
        )
    }

    fn closed_services<'v>(
        &self,
        names: impl Iterator<Item = &'v str>,
        policy: Option<&Value>,
    ) -> Vec<String> {
        let names = BTreeSet::from_iter(names);
        if names.is_empty() {
            return Vec::new();
        }
        let isolation = Isolation::new(self.lookup, self.namespace, policy);
        let checked = names.into_iter().take(WARNINGS_MAX);
        checked.filter_map(|it| isolation.warning(it)).collect()
    }

    /// The names of a route's Services in its own namespace.
    fn backends<'v>(&'v self, route: &'v Value) -> impl Iterator<Item = &'v str> {
        let references = items(&route["spec"]["rules"])
            .iter()
            .flat_map(|it| items(&it["backendRefs"]));
        let own = references.filter(|it| self.namespace_of(it) == self.namespace);
        own.filter_map(|it| it["name"].as_str())
    }

    /// Whether a route has a parent that the built-in gateway serves.
    fn is_attached(&self, route: &Value) -> bool {
        items(&route["spec"]["parentRefs"]).iter().any(|parent| {
            let (namespace, name) = (self.namespace_of(parent), parent["name"].as_str());
            let gateway =
                name.and_then(|it| self.lookup.get(GATEWAY_API, "gateways", namespace, it));
            gateway.is_some_and(|it| self.is_served(&it))
        })
    }

    /// For a Service that is written after its Ingress.
    fn of_service(&self, service: &Value) -> Option<Vec<String>> {
        let refusal = self.check_external_name(service).err()?;
        let ingresses = self.lookup.list(NETWORKING, "ingresses", self.namespace);
        let mut served = ingresses.iter().filter(|it| self.class_of(it).is_some());
        served
            .any(|it| services(it).any(|name| name == object::name(service)))
            .then(|| vec![refusal.to_string()])
    }

    /// The class that an Ingress names, or the default one, if that is the built-in gateway's.
    fn class_of(&self, ingress: &Value) -> Option<&str> {
        let annotated = ingress["metadata"]["annotations"]["kubernetes.io/ingress.class"].as_str();
        let named = ingress["spec"]["ingressClassName"].as_str().or(annotated);
        let is_selected = |class: &&Value| match named {
            Some(name) => object::name(class) == name,
            None => {
                annotation(class, "ingressclass.kubernetes.io/is-default-class").eq(["true"])
                    || (self.has_one_class
                        && annotation(class, nginxcompat::permissions::DEFAULT_IF_ALONE)
                            .eq(["true"]))
            }
        };
        self.classes.iter().find(is_selected).map(object::name)
    }

    fn is_served(&self, gateway: &Value) -> bool {
        let name = gateway["spec"]["gatewayClassName"].as_str();
        let class = name.and_then(|it| self.lookup.get(GATEWAY_API, "gatewayclasses", "", it));
        class.is_some_and(|it| it["spec"]["controllerName"] == CONTROLLER)
    }

    fn namespace_of<'v>(&'v self, reference: &'v Value) -> &'v str {
        reference["namespace"].as_str().unwrap_or(self.namespace)
    }

    /// With a pool, the Service is a load balancer and each has its own address.
    fn check_ports(&self, user: &str, ports: impl IntoIterator<Item = u16>) -> Vec<Refusal> {
        let service = self.lookup.get("", "services", "kube-system", NAME);
        let service = service.filter(|it| it["spec"]["type"] == "ClusterIP");
        let recorded = |service: Value| {
            serde_json::from_str(service["metadata"]["annotations"][PORT_OWNERS].as_str()?).ok()
        };
        let owners: PortOwners = service.and_then(recorded).unwrap_or_default();
        let check = |port| self.permissions.check_port(&owners, user, port).err();
        ports.into_iter().filter_map(check).collect()
    }

    fn check_services<'v>(&self, names: impl Iterator<Item = &'v str>) -> Vec<Refusal> {
        let found = names.filter_map(|it| self.lookup.get("", "services", self.namespace, it));
        found
            .filter_map(|it| self.check_external_name(&it).err())
            .collect()
    }

    fn check_external_name(&self, service: &Value) -> Result<(), Refusal> {
        match service["spec"]["externalName"].as_str() {
            _ if service["spec"]["type"] != "ExternalName" => Ok(()),
            _ if self.permissions.rejects_external_names => Err(Refusal::ExternalName),
            name => self.check_backend_host(name.unwrap_or_default()),
        }
    }

    fn check_backend_host(&self, host: &str) -> Result<(), Refusal> {
        let exists = |namespace: &str, name: &str| {
            self.lookup.get("", "services", namespace, name).is_some()
        };
        let is_own = service_named(host, exists).is_some_and(|it| it.0 == self.namespace);
        self.permissions.check_backend_host(host, is_own)
    }

    /// The owner is the recorded one, or else that of the oldest stored Ingress for the host.
    fn check_host(&self, host: &str) -> Option<Refusal> {
        let mut claims = (!host.is_empty()).then(|| self.ingresses_with(host))?;
        claims.retain(|it| hosts(it).contains(&host) && !is_outpost(it));
        let recorded = self.class_annotation(HOST_OWNERS);
        let mut recorded = recorded.filter_map(|it| it.split_once('='));
        let recorded = recorded.find(|it| it.0 == host).map(|it| it.1);
        let owner = claims.iter().min_by_key(|it| {
            let is_recorded = Some(object::namespace(it)) == recorded;
            (!is_recorded, object::metadata_str(it, "creationTimestamp"))
        })?;
        let mut own = claims
            .iter()
            .filter(|it| object::namespace(it) == object::namespace(owner));
        (!own.any(|it| self.is_open(it, host))).then(|| Refusal::HostTaken {
            host: host.to_owned(),
            namespace: self.namespace.to_owned(),
        })
    }

    /// Warns if a wildcard, or a rule without a host, covers another namespace's host that leaves paths over. The host
    /// is not named, since the user may not be allowed to see it.
    fn wide_rule(&self, ingress: &Value) -> Option<String> {
        let is_closed = |suffix: &str, other: &Value| {
            let leaves_paths = |rule: &&Value| {
                !items(&rule["http"]["paths"])
                    .iter()
                    .any(|it| it["path"] == "/")
            };
            let rules = items(&other["spec"]["rules"]).iter().filter(leaves_paths);
            let mut covered = rules.filter_map(|it| it["host"].as_str());
            other["spec"]["defaultBackend"].is_null()
                && covered.any(|it| it.ends_with(suffix) && !self.is_open(other, it))
        };
        let wide = hosts(ingress).into_iter().take(WARNINGS_MAX);
        let mut suffixes =
            wide.filter_map(|it| it.strip_prefix('*').or(it.is_empty().then_some("")));
        let is_narrowed = suffixes.any(|suffix| {
            let others = self.ingresses_with(if suffix.is_empty() {
                "\"host\""
            } else {
                suffix
            });
            others.iter().any(|it| is_closed(suffix, it))
        });
        is_narrowed.then(|| {
            format!(
                "Wildcards and rules without a host get no requests for the hosts of other namespaces, unless their Ingresses have the annotation {SHARE_HOSTS_WITH}={}",
                self.namespace
            )
        })
    }

    /// The gateway's Ingresses of all namespaces, or at least those that have a text.
    fn ingresses_with(&self, text: &str) -> Vec<Value> {
        let mut found = self.lookup.list_containing(NETWORKING, "ingresses", text);
        found.retain(|it| self.class_of(it).is_some());
        found
    }

    /// Whether this namespace may use a host of an Ingress.
    fn is_open(&self, ingress: &Value, host: &str) -> bool {
        let mut shared = self.class_annotation(SHARED_HOSTS);
        object::namespace(ingress) == self.namespace
            || nginxcompat::permissions::guests(|key| {
                ingress["metadata"]["annotations"][key].as_str()
            })
            .any(|it| it == self.namespace || it == "*")
            || shared.any(|it| it == host || it == "*")
    }

    fn class_annotation(&self, key: &'static str) -> impl Iterator<Item = &str> {
        let own = self
            .classes
            .iter()
            .filter(|it| object::name(it) == "pintle");
        own.flat_map(move |it| annotation(it, key))
    }
}

/// Whether an Ingress has only authentik's path.
fn is_outpost(ingress: &Value) -> bool {
    let paths = items(&ingress["spec"]["rules"])
        .iter()
        .flat_map(|it| items(&it["http"]["paths"]));
    let paths = Vec::from_iter(paths.map(|it| it["path"].as_str().unwrap_or_default()));
    !paths.is_empty()
        && paths
            .iter()
            .all(|it| it.starts_with(nginxcompat::permissions::OUTPOST_PATH))
}

/// The hosts of an Ingress's rules. The empty one stands for all.
fn hosts(ingress: &Value) -> Vec<&str> {
    let rules = items(&ingress["spec"]["rules"]).iter();
    let hosts: Vec<_> = rules
        .map(|it| it["host"].as_str().unwrap_or_default())
        .collect();
    if hosts.is_empty() { vec![""] } else { hosts }
}

/// The names of an Ingress's Services.
fn services(ingress: &Value) -> impl Iterator<Item = &str> {
    let paths = items(&ingress["spec"]["rules"])
        .iter()
        .flat_map(|it| items(&it["http"]["paths"]));
    let backends = paths.map(|it| &it["backend"]);
    backends
        .chain([&ingress["spec"]["defaultBackend"]])
        .filter_map(|it| it["service"]["name"].as_str())
}

fn messages(refusals: &[Refusal]) -> Vec<String> {
    refusals.iter().map(ToString::to_string).collect()
}

/// The items of an annotation that is a list.
fn annotation<'v>(object: &'v Value, key: &'static str) -> impl Iterator<Item = &'v str> {
    let text = object["metadata"]["annotations"][key].as_str();
    value::items(text.unwrap_or_default())
}

//! The specs of GatewayClasses, Gateways, ReferenceGrants and BackendTLSPolicies.

use api::balancer::closes_gateway;
use kube::api::DynamicObject;
use reconcile::informer::Key;
use serde::Deserialize;
use serde_json::Value;

use super::{Object, Reference};
use crate::GROUP;

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct GatewayClass {
    pub(crate) controller_name: String,
    pub(crate) parameters_ref: Option<Reference>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Gateway {
    pub(crate) gateway_class_name: String,
    pub(crate) listeners: Vec<Listener>,
    pub(crate) addresses: Vec<Value>,
    pub(crate) infrastructure: Value,
    /// The key of an annotation by which a load balancer would keep clients out.
    #[serde(skip)]
    pub(crate) restriction: Option<String>,
    /// Client certificate validation, in later versions of the CRD.
    pub(crate) tls: Option<Value>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Listener {
    pub(crate) name: String,
    pub(crate) hostname: String,
    pub(crate) port: u16,
    pub(crate) protocol: String,
    pub(crate) tls: ListenerTls,
    pub(crate) allowed_routes: AllowedRoutes,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct ListenerTls {
    pub(crate) mode: String,
    pub(crate) certificate_refs: Vec<Reference>,
    pub(crate) options: serde_json::Map<String, Value>,
    /// Client certificate validation, in experimental versions of the CRD.
    pub(crate) frontend_validation: Option<Value>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct AllowedRoutes {
    pub(crate) namespaces: RouteNamespaces,
    pub(crate) kinds: Vec<Reference>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct RouteNamespaces {
    pub(crate) from: String,
    pub(crate) selector: Value,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct ReferenceGrant {
    from: Vec<Reference>,
    to: Vec<Reference>,
}

impl Gateway {
    /// The values of `spec.addresses`.
    pub(crate) fn wanted_addresses(&self) -> impl Iterator<Item = &str> {
        let values = self.addresses.iter().filter_map(|it| it["value"].as_str());
        values.filter(|it| !it.is_empty())
    }
}

pub(crate) fn parse(object: DynamicObject) -> Object<Gateway> {
    let of_infrastructure = object.data["spec"]["infrastructure"]["annotations"].as_object();
    let of_infrastructure = of_infrastructure.into_iter().flatten();
    let own = object.metadata.annotations.iter().flatten();
    // Istio copies a Gateway's own annotations to its Service too.
    let restriction = of_infrastructure
        .filter_map(|(key, value)| Some((key, value.as_str()?)))
        .chain(own.map(|(key, value)| (key, value.as_str())))
        .find(|(key, value)| closes_gateway(key, value))
        .map(|(key, _)| key.clone());
    let mut gateway: Object<Gateway> = super::parse(object);
    gateway.spec.restriction = restriction;
    gateway
}

impl ReferenceGrant {
    /// Whether objects of a Gateway API kind in a namespace may refer to a core object in the grant's namespace.
    pub(crate) fn allows(
        &self,
        (kind, namespace): (&str, &str),
        (target_kind, target): (&str, &Key),
    ) -> bool {
        let is_from =
            |it: &Reference| it.is(GROUP, kind) && it.namespace.as_deref() == Some(namespace);
        let is_to = |it: &Reference| {
            it.is("", target_kind) && it.name.as_ref().is_none_or(|it| *it == target.name)
        };
        self.from.iter().any(is_from) && self.to.iter().any(is_to)
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct BackendTlsPolicy {
    pub(crate) target_refs: Vec<Reference>,
    pub(crate) validation: Validation,
    pub(crate) options: serde_json::Map<String, Value>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Validation {
    pub(crate) ca_certificate_refs: Vec<Reference>,
    #[serde(rename = "wellKnownCACertificates")]
    pub(crate) well_known: String,
    pub(crate) hostname: String,
    pub(crate) subject_alt_names: Vec<Value>,
}

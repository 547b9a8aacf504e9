//! Quota evaluators: the usage of one object, by quota resource name.

#[cfg(test)]
mod tests;

use jiff::Timestamp;
use serde_json::Value;

use super::{pod, pvc, resource_claim, scope};
use crate::quantity::{Format, Quantity};
use crate::resource_list::ResourceList;
use crate::unstructured::{items, text};

/// Resources that quotas ignore, because they are not stored or are too numerous.
const IGNORED: [(&str, &str); 10] = [
    ("", "bindings"),
    ("", "componentstatuses"),
    ("authentication.k8s.io", "tokenreviews"),
    ("authentication.k8s.io", "selfsubjectreviews"),
    ("authorization.k8s.io", "subjectaccessreviews"),
    ("authorization.k8s.io", "selfsubjectaccessreviews"),
    ("authorization.k8s.io", "localsubjectaccessreviews"),
    ("authorization.k8s.io", "selfsubjectrulesreviews"),
    ("", "events"),
    ("events.k8s.io", "events"),
];

/// Core resources whose count a quota can also name without `count/`.
pub(super) const ALIASES: [&str; 4] = [
    "configmaps",
    "resourcequotas",
    "replicationcontrollers",
    "secrets",
];

/// The attributes of an admission request that decide whether it can change usage.
pub trait Attributes {
    /// Whether the operation is CREATE.
    fn is_create(&self) -> bool;
    /// Whether the operation is UPDATE.
    fn is_update(&self) -> bool;
    /// The subresource; empty for the object itself.
    fn subresource(&self) -> &str;
    /// The object before an update; null if there is none.
    fn old_object(&self) -> &Value;
}

/// Computes the quota usage of the objects of one API resource.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Evaluator {
    /// Pods: their count, requests and limits.
    Pods,
    /// Services: their count, and that of their node ports and load balancers.
    Services,
    /// PersistentVolumeClaims: their count and size, also by StorageClass.
    VolumeClaims,
    /// ResourceClaims: their count, and their devices by DeviceClass.
    DeviceClaims,
    /// Any other resource: the object count.
    Count {
        /// The API group.
        group: String,
        /// The plural resource.
        resource: String,
    },
}

/// A count as a quantity.
pub(super) fn count(of: usize) -> Quantity {
    let of = i64::try_from(of).unwrap_or(i64::MAX);
    Quantity::new(of, Format::DecimalSi)
}

/// The quota resource name of an object count, such as `count/deployments.apps`.
fn count_name(group: &str, resource: &str) -> String {
    format!("count/{}", crate::status::full(group, resource))
}

impl Evaluator {
    /// The evaluator of a resource; `None` if quotas ignore it.
    #[must_use]
    pub fn for_resource(group: &str, resource: &str) -> Option<Self> {
        match (group, resource) {
            ("", "pods") => Some(Self::Pods),
            ("", "services") => Some(Self::Services),
            ("", "persistentvolumeclaims") => Some(Self::VolumeClaims),
            ("resource.k8s.io", "resourceclaims") => Some(Self::DeviceClaims),
            _ if IGNORED.contains(&(group, resource)) => None,
            _ => Some(Self::Count {
                group: group.to_owned(),
                resource: resource.to_owned(),
            }),
        }
    }

    /// The API group and the plural name of the resource.
    #[must_use]
    pub fn resource(&self) -> (&str, &str) {
        match self {
            Self::Pods => ("", "pods"),
            Self::Services => ("", "services"),
            Self::VolumeClaims => ("", "persistentvolumeclaims"),
            Self::DeviceClaims => ("resource.k8s.io", "resourceclaims"),
            Self::Count { group, resource } => (group, resource),
        }
    }

    /// Whether a request can change usage.
    #[must_use]
    pub fn handles(&self, request: &impl Attributes, object: &Value) -> bool {
        let is_create = request.is_create();
        let is_update = request.is_update();
        match (self, request.subresource()) {
            (Self::Pods, "") => {
                let changes_scope =
                    || scope::is_terminating(object) != scope::is_terminating(request.old_object());
                is_create || is_update && changes_scope()
            }
            (Self::Pods, "resize") => is_update,
            (Self::Services | Self::VolumeClaims | Self::DeviceClaims, "") => {
                is_create || is_update
            }
            (Self::VolumeClaims, "status") => is_update,
            (Self::Count { .. }, "") => is_create,
            _ => false,
        }
    }

    /// Whether its objects consume the quota resource `name`.
    #[must_use]
    pub fn tracks(&self, name: &str) -> bool {
        match self {
            Self::Pods => pod::tracks(name),
            Self::Services => matches!(
                name,
                "count/services" | "services" | "services.nodeports" | "services.loadbalancers"
            ),
            Self::VolumeClaims => pvc::tracks(name),
            Self::DeviceClaims => resource_claim::tracks(name),
            Self::Count { group, resource } => {
                name == count_name(group, resource) || self.alias() == Some(name)
            }
        }
    }

    fn alias(&self) -> Option<&str> {
        let (group, resource) = self.resource();
        (group.is_empty() && ALIASES.contains(&resource)).then_some(resource)
    }

    /// The usage of one object.
    #[must_use]
    pub fn usage(&self, object: &Value, now: Timestamp) -> ResourceList {
        match self {
            Self::Pods => pod::usage(object, now),
            Self::Services => service(object),
            Self::VolumeClaims => pvc::usage(object),
            Self::DeviceClaims => resource_claim::usage(object),
            Self::Count { group, resource } => {
                let alias = self.alias().map(ToOwned::to_owned);
                let names = [Some(count_name(group, resource)), alias];
                let names = names.into_iter().flatten();
                names.map(|name| (name, count(1))).collect()
            }
        }
    }

    /// The error message if `object` does not set a resource that it must set because a quota tracks it.
    #[must_use]
    pub fn missing_resources(&self, object: &Value, tracked: &[String]) -> Option<String> {
        match self {
            Self::Pods => pod::missing_resources(object, tracked),
            _ => None,
        }
    }

    /// Whether an object matches all scopes of a quota.
    #[must_use]
    pub fn is_in_scope(&self, quota: &Value, object: &Value) -> bool {
        scope::of(quota).iter().all(|scope| match self {
            Self::Pods => scope.matches_pod(object),
            Self::VolumeClaims => scope.matches_pvc(object),
            _ => false,
        })
    }
}

fn service(object: &Value) -> ResourceList {
    let spec = &object["spec"];
    let ports = || items(&spec["ports"]).iter();
    let (node_ports, balancers) = match text(&spec["type"]) {
        "NodePort" => (ports().count(), 0),
        "LoadBalancer" if spec["allocateLoadBalancerNodePorts"] == false => {
            let own = ports().filter(|port| port["nodePort"].as_i64().unwrap_or(0) != 0);
            (own.count(), 1)
        }
        "LoadBalancer" => (ports().count(), 1),
        _ => (0, 0),
    };
    let used = [
        ("count/services", 1),
        ("services", 1),
        ("services.nodeports", node_ports),
        ("services.loadbalancers", balancers),
    ];
    let used = used.into_iter();
    used.map(|(name, of)| (name.to_owned(), count(of)))
        .collect()
}

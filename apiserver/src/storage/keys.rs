//! The etcd key layout, as in Kubernetes: `/registry/<resource>/[<namespace>/]<name>`, with the group before the
//! resource for custom resources, CRDs and APIServices.

use std::collections::HashSet;
use std::sync::LazyLock;

// Resource prefixes that are not the plural of their resource.
pub(crate) const ENDPOINTS: &str = "services/endpoints";
pub(crate) const NODES: &str = "minions";
pub(crate) const SERVICES: &str = "services/specs";

/// Returns the part of a key that identifies a resource, without leading or trailing slash.
///
/// A few resources have legacy prefixes (Kubernetes' `SpecialDefaultResourcePrefixes`). Events share one prefix in both
/// of their groups.
#[must_use]
pub(crate) fn resource_prefix(group: &str, resource: &str) -> String {
    match (group, resource) {
        ("", "replicationcontrollers") => "controllers".to_owned(),
        ("", "endpoints") => ENDPOINTS.to_owned(),
        ("", "services") => SERVICES.to_owned(),
        ("", "nodes") => NODES.to_owned(),
        ("networking.k8s.io", "ingresses") => "ingress".to_owned(),
        ("apiextensions.k8s.io" | "apiregistration.k8s.io", _) => format!("{group}/{resource}"),
        (group, resource) if is_builtin(group) => resource.to_owned(),
        _ => format!("{group}/{resource}"),
    }
}

/// Whether a group is built in: it has no dot, or is a known group under `k8s.io`. CRDs can use `k8s.io` too, as the
/// Gateway API does.
fn is_builtin(group: &str) -> bool {
    static GROUPS: LazyLock<HashSet<&'static str>> = LazyLock::new(|| {
        let kinds = api::schema::builtin().types().flat_map(|(_, of)| &of.kinds);
        kinds.map(|kind| &*kind.group).collect()
    });
    !group.contains('.') || GROUPS.contains(group)
}

/// Splits a key (without the global prefix and its slash) into the resource prefix and `<namespace>/<name>` or
/// `<name>`. Returns `None` if it is not an object's key.
#[must_use]
pub fn split(key: &str) -> Option<(&str, &str)> {
    let (first, rest) = key.split_once('/')?;
    if first != "services" && !first.contains('.') {
        return Some((first, rest));
    }
    let (second, _) = rest.split_once('/')?;
    let at = first.len() + 1 + second.len();
    Some((&key[..at], &key[at + 1..]))
}

/// Returns the etcd `range_end` that selects all keys with this prefix.
#[must_use]
pub fn after_prefix(prefix: &[u8]) -> Vec<u8> {
    let mut end = prefix.to_vec();
    while let Some(last) = end.pop() {
        if last < u8::MAX {
            end.push(last + 1);
            return end;
        }
    }
    vec![0]
}

#[cfg(test)]
mod tests;

//! The Downward API: resolves `fieldRef` and `resourceFieldRef` for environment variables and volume files.
//!
//! Source of the rules: Kubernetes, `pkg/fieldpath`, `pkg/api/v1/resource`.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt::Write as _;

use api::quantity::Quantity;
use gocompat::quote::quote;
use k8s_openapi::api::core::v1::{Container, Pod, ResourceFieldSelector};

use crate::base::pod::PodExt;
use crate::base::resources::{self, List};

/// Resolves a `fieldRef` path; `None` if it is unsupported. Addresses come from `ips` and `host_ips`, which are newer
/// than the pod's status.
#[must_use]
pub(crate) fn field(pod: &Pod, path: &str, ips: &[String], host_ips: &[String]) -> Option<String> {
    if let Some((list, key)) = path
        .strip_suffix("']")
        .and_then(|path| path.split_once("['"))
    {
        let list = match list {
            "metadata.labels" => &pod.metadata.labels,
            "metadata.annotations" => &pod.metadata.annotations,
            _ => return None,
        };
        let value = list.as_ref().and_then(|list| list.get(key));
        return Some(value.cloned().unwrap_or_default());
    }
    let spec = pod.spec();
    Some(match path {
        "metadata.name" => pod.name().to_owned(),
        "metadata.namespace" => pod.namespace().to_owned(),
        "metadata.uid" => pod.uid().to_owned(),
        "metadata.labels" => map(pod.metadata.labels.as_ref()),
        "metadata.annotations" => map(pod.metadata.annotations.as_ref()),
        "spec.nodeName" => spec.node_name.clone().unwrap_or_default(),
        "spec.serviceAccountName" => spec.service_account_name.clone().unwrap_or_default(),
        "status.hostIP" => host_ips.first().cloned().unwrap_or_default(),
        "status.hostIPs" => host_ips.join(","),
        "status.podIP" => ips.first().cloned().unwrap_or_default(),
        "status.podIPs" => ips.join(","),
        _ => return None,
    })
}

/// Formats one `key="value"` per line, sorted by key.
fn map(map: Option<&BTreeMap<String, String>>) -> String {
    let mut text = String::new();
    for (key, value) in map.into_iter().flatten() {
        if !text.is_empty() {
            text.push('\n');
        }
        // Writing to a string cannot fail.
        let _ = write!(text, "{key}={}", quote(value));
    }
    text
}

/// A `resourceFieldRef` names neither a limit nor a request.
#[derive(Debug, thiserror::Error)]
#[error("unsupported container resource : {0}")]
pub(crate) struct UnsupportedResource(String);

/// Resolves a `resourceFieldRef`, in units of its divisor, rounded up. An unset limit defaults to the node's
/// allocatable.
///
/// # Errors
///
/// If the selector is invalid, with Kubernetes' message.
pub(crate) fn resource(
    selector: &ResourceFieldSelector,
    container: &Container,
    allocatable: &List,
) -> Result<String, UnsupportedResource> {
    let resources = container.resources.clone().unwrap_or_default();
    let unsupported = || UnsupportedResource(selector.resource.clone());
    let (kind, name) = selector.resource.split_once('.').ok_or_else(unsupported)?;
    let value = match kind {
        "limits" => {
            let own = resources
                .limits
                .as_ref()
                .and_then(|limits| limits.get(name));
            own.or_else(|| allocatable.get(name))
        }
        "requests" => resources
            .requests
            .as_ref()
            .and_then(|requests| requests.get(name)),
        _ => return Err(unsupported()),
    };
    let one: List = value
        .map(|value| (name.to_owned(), value.clone()))
        .into_iter()
        .collect();
    let divisor = selector.divisor.as_ref();
    let divisor = divisor.and_then(|divisor| Quantity::parse(&divisor.0).ok());
    let divisor = divisor.filter(|divisor| !divisor.is_zero());
    // CPU is counted in millicores, other resources in whole units.
    let (value, divisor) = if name == "cpu" {
        let divisor = divisor.map_or(1000, |divisor| divisor.milli_value());
        (resources::milli(Some(&one), name), divisor)
    } else {
        let divisor = divisor.map_or(1, |divisor| divisor.value());
        (resources::whole(Some(&one), name), divisor)
    };
    let (value, divisor) = (value.unwrap_or(0), divisor.max(1));
    Ok(((value + divisor - 1) / divisor).to_string())
}

/// The limits of a container that sets none: those of its pod, or else the node's allocatable resources.
pub(crate) fn default_limits(pod: &Pod, allocatable: &List) -> List {
    let mut limits = allocatable.clone();
    let own = pod
        .spec()
        .resources
        .as_ref()
        .and_then(|it| it.limits.clone());
    limits.extend(own.unwrap_or_default());
    limits
}

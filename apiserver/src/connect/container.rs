//! Selects the container that a log, exec or attach request refers to.

use serde_json::Value;

use crate::fault::{Result, Status};
use crate::object;

/// The names of a pod's init, regular and ephemeral containers, in Kubernetes' order.
fn names(pod: &Value) -> impl Iterator<Item = &str> {
    let kinds = ["initContainers", "containers", "ephemeralContainers"];
    let containers = kinds
        .into_iter()
        .filter_map(|kind| pod["spec"][kind].as_array());
    containers.flatten().filter_map(|it| it["name"].as_str())
}

/// The requested container, or the only one.
///
/// # Errors
/// There is no such container; there are several and none is named.
pub(super) fn select<'a>(pod: &'a Value, requested: &'a str) -> Result<&'a str> {
    let name = object::name(pod);
    if !requested.is_empty() {
        return match names(pod).any(|known| known == requested) {
            true => Ok(requested),
            false => Err(Status::bad_request(format!(
                "container {requested} is not valid for pod {name}"
            ))),
        };
    }
    let own = pod["spec"]["containers"].as_array();
    match own.map(Vec::as_slice).unwrap_or_default() {
        [] => Err(Status::bad_request(format!(
            "a container name must be specified for pod {name}"
        ))),
        [only] => Ok(only["name"].as_str().unwrap_or_default()),
        _ => {
            let all: Vec<&str> = names(pod).collect();
            Err(Status::bad_request(format!(
                "a container name must be specified for pod {name}, choose one of: [{}]",
                all.join(" ")
            )))
        }
    }
}

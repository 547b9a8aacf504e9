use serde_json::{Value, json};

use super::*;
use crate::fixture::read;

const MIB: i64 = 1024 * 1024;

fn container(name: &str, requests: Value) -> Value {
    json!({"name": name, "resources": {"requests": requests}})
}

fn requests(spec: Value, status: Value) -> Requests {
    of(&read(json!({"spec": spec, "status": status})))
}

#[test]
fn containers_are_summed_and_the_largest_init_container_is_the_minimum() {
    let spec = json!({
        "containers": [container("a", json!({"cpu": "1"})), container("b", json!({"cpu": "500m"}))],
        "initContainers": [container("c", json!({"cpu": "2", "memory": "1Mi"}))],
    });
    let total = requests(spec, json!({})).total;
    assert_eq!((total.cpu, total.memory), (2000, MIB));
}

#[test]
fn sidecars_add_to_later_init_containers() {
    let mut staying = container("b", json!({"cpu": "1"}));
    staying["restartPolicy"] = json!("Always");
    let spec = json!({
        "containers": [container("d", json!({"cpu": "500m"}))],
        "initContainers": [
            container("a", json!({"cpu": "1700m"})), staying, container("c", json!({"cpu": "900m"})),
        ],
    });
    // The third runs together with the sidecar, which exceeds the later total.
    assert_eq!(requests(spec, json!({})).total.cpu, 1900);
}

#[test]
fn missing_requests_get_defaults_for_scoring() {
    let spec = json!({"containers": [container("a", json!({"cpu": "1"})), container("b", json!({}))],
                      "overhead": {"cpu": "10m"}});
    let requests = requests(spec, json!({}));
    assert_eq!((requests.total.cpu, requests.total.memory), (1010, 0));
    assert_eq!(requests.load, (1110, 400 * MIB));
    assert_eq!(requests.expected.memory, 400 * MIB);
}

#[test]
fn pod_level_requests_apply() {
    let spec = json!({"containers": [container("a", json!({"cpu": "1"}))],
                      "resources": {"requests": {"cpu": "3"}}});
    let requests = requests(spec, json!({}));
    assert_eq!(requests.total.cpu, 3000);
    assert_eq!(requests.load, (3000, 200 * MIB));
    // As in Kubernetes, scoring ignores them.
    assert_eq!(requests.expected.cpu, 1000);
}

#[test]
fn a_pod_that_is_resized_has_the_larger_size() {
    let spec = json!({"containers": [container("a", json!({"cpu": "1"}))]});
    let status = |conditions: Value| {
        json!({"conditions": conditions, "containerStatuses": [
            {"name": "a", "allocatedResources": {"cpu": "2"}, "resources": {"requests": {"cpu": "1500m"}}},
        ]})
    };
    assert_eq!(requests(spec.clone(), status(json!([]))).total.cpu, 2000);
    // An infeasible resize does not count.
    let spec = json!({"containers": [container("a", json!({"cpu": "9"}))]});
    let infeasible =
        json!([{"type": "PodResizePending", "status": "True", "reason": "Infeasible"}]);
    assert_eq!(requests(spec, status(infeasible)).total.cpu, 2000);
}

use serde_json::{Value, json};

use super::*;
use crate::resource_list::{from_json, to_json};

fn sum(pod: &Value, field: Field, options: Options<'_>) -> Value {
    to_json(&total(&JsonPod::new(pod), field, options))
}

fn requests(pod: &Value, resize: Resize) -> Value {
    sum(
        pod,
        Field::Requests,
        Options {
            resize,
            ..Options::default()
        },
    )
}

fn container(cpu: &str) -> Value {
    json!({"name": "c", "resources": {"requests": {"cpu": cpu}}})
}

#[test]
fn init_containers_count_where_they_need_more() {
    let sidecar = json!({
        "name": "s", "restartPolicy": "Always", "resources": {"requests": {"cpu": "1"}},
    });
    let pod = json!({"spec": {
        "initContainers": [container("2"), sidecar, container("3")],
        "containers": [container("500m"), container("500m")],
    }});
    // The last init container runs beside the sidecar: 1 + 3.
    assert_eq!(requests(&pod, Resize::SpecOnly), json!({"cpu": "4"}));
    let pod = json!({"spec": {"initContainers": [sidecar], "containers": [container("4")]}});
    assert_eq!(requests(&pod, Resize::SpecOnly), json!({"cpu": "5"}));
}

#[test]
fn pod_level_resources_replace_those_of_the_containers() {
    let pod = json!({"spec": {
        "containers": [container("1")],
        "resources": {"requests": {"cpu": "3", "foo/bar": "1"}},
        "overhead": {"cpu": "100m", "memory": "1Mi"},
    }});
    assert!(has_pod_level(&JsonPod::new(&pod)));
    assert_eq!(
        requests(&pod, Resize::SpecOnly),
        json!({"cpu": "3100m", "memory": "1Mi"})
    );
    assert_eq!(sum(&pod, Field::Limits, Options::default()), json!({}));
    assert_eq!(
        sum(&pod, Field::Requests, Options::CONTAINERS_ONLY),
        json!({"cpu": "1"})
    );
}

#[test]
fn a_resize_counts_the_larger_of_spec_and_status() {
    let status = |allocated: &str, actuated: &str| {
        json!([{
            "name": "c",
            "allocatedResources": {"cpu": allocated},
            "resources": {"requests": {"cpu": actuated}},
        }])
    };
    let mut pod = json!({
        "spec": {"containers": [container("2")]},
        "status": {"containerStatuses": status("1", "3")},
    });
    assert_eq!(requests(&pod, Resize::SpecOnly), json!({"cpu": "2"}));
    assert_eq!(requests(&pod, Resize::ContainerStatus), json!({"cpu": "3"}));
    pod["status"]["containerStatuses"] = status("1", "1");
    assert_eq!(requests(&pod, Resize::ContainerStatus), json!({"cpu": "2"}));
    pod["status"]["conditions"] = json!([{"type": "PodResizePending", "reason": "Infeasible"}]);
    assert_eq!(requests(&pod, Resize::ContainerStatus), json!({"cpu": "1"}));
}

#[test]
fn the_pod_level_status_counts_only_on_request() {
    let mut pod = json!({
        "spec": {"containers": [container("1")]},
        "status": {"allocatedResources": {"cpu": "3"}, "resources": {"requests": {"cpu": "2"}}},
    });
    assert_eq!(requests(&pod, Resize::ContainerStatus), json!({"cpu": "1"}));
    assert_eq!(requests(&pod, Resize::PodStatus), json!({"cpu": "3"}));
    pod["spec"]["resources"] = json!({"requests": {"cpu": "9"}});
    assert_eq!(requests(&pod, Resize::PodStatus), json!({"cpu": "9"}));
    pod["status"]["conditions"] = json!([{"type": "PodResizePending", "reason": "Infeasible"}]);
    assert_eq!(requests(&pod, Resize::PodStatus), json!({"cpu": "3"}));
}

#[test]
fn defaults_apply_to_each_container_without_a_request() {
    let pod = json!({"spec": {"containers": [container("1"), {"name": "b"}]}});
    let defaults = from_json(&json!({"cpu": "100m", "memory": "1Mi"}));
    let options = Options {
        container_defaults: Some(&defaults),
        ..Options::default()
    };
    assert_eq!(
        sum(&pod, Field::Requests, options),
        json!({"cpu": "1100m", "memory": "2Mi"})
    );
}

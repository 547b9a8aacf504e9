use serde_json::json;

use super::*;
use crate::admission::fixture::{Cluster, creates_pod};

fn cluster() -> Cluster {
    let labels = json!({
        "topology.kubernetes.io/zone": "z",
        "topology.kubernetes.io/region": "r",
        "other": "o",
    });
    Cluster::default().with(
        "",
        "nodes",
        json!({"metadata": {"name": "a", "labels": labels}}),
    )
}

#[test]
fn bindings_and_scheduled_pods_get_zone_and_region_labels() {
    let expected = json!({
        "topology.kubernetes.io/zone": "z",
        "topology.kubernetes.io/region": "r",
    });
    let binding = json!({"metadata": {"name": "x"}, "target": {"kind": "Node", "name": "a"}});
    let request = creates_pod().subresource("binding");
    let admitted = request
        .admit(&PodTopologyLabels, binding, &cluster())
        .unwrap();
    assert_eq!(admitted["metadata"]["labels"], expected);
    let pod = json!({"spec": {"nodeName": "a"}});
    let admitted = creates_pod().admit(&PodTopologyLabels, pod, &cluster());
    assert_eq!(admitted.unwrap()["metadata"]["labels"], expected);
}

#[test]
fn other_requests_are_not_mutated() {
    for pod in [json!({"spec": {}}), json!({"spec": {"nodeName": "gone"}})] {
        let admitted = creates_pod().admit(&PodTopologyLabels, pod.clone(), &cluster());
        assert_eq!(admitted.unwrap(), pod);
    }
}

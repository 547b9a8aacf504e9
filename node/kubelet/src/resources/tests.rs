use k8s_openapi::api::core::v1::Pod;
use serde_json::{Value, json};

use super::{class, limits, of_container, requests};
use crate::plan::tests::pod;
use crate::pod::PodExt as _;

fn of(resources: Value) -> Pod {
    pod(json!({ "containers": [{ "name": "a", "resources": resources }] }))
}

#[test]
fn classes() {
    let full = json!({ "cpu": "1", "memory": "1Gi" });
    for (resources, expected) in [
        (json!({}), "BestEffort"),
        (json!({ "requests": { "cpu": "1" } }), "Burstable"),
        (json!({ "limits": { "cpu": "1" } }), "Burstable"),
        (json!({ "limits": full }), "Guaranteed"),
        (json!({ "limits": full, "requests": full }), "Guaranteed"),
        (
            json!({ "limits": full, "requests": { "cpu": "500m", "memory": "1Gi" } }),
            "Burstable",
        ),
        (
            json!({ "requests": { "example.com/gpu": "1" } }),
            "BestEffort",
        ),
    ] {
        assert_eq!(
            class(&of(resources.clone())).name(),
            expected,
            "{resources}"
        );
    }
}

#[test]
fn numbers_for_the_runtime() {
    let capacity = 8 << 30;
    for (resources, shares, quota, memory, score) in [
        (json!({}), 2, 0, 0, 1000),
        (
            json!({ "requests": { "cpu": "250m", "memory": "1Gi" } }),
            256,
            0,
            0,
            875,
        ),
        (json!({ "limits": { "cpu": "500m" } }), 512, 50_000, 0, 999),
        (
            json!({ "limits": { "cpu": "2", "memory": "64Mi" } }),
            2048,
            200_000,
            64 << 20,
            -997,
        ),
    ] {
        let pod = of(resources.clone());
        let member = pod.member("a").expect("the pod has it");
        let found = of_container(&pod, &member.container, capacity);
        let numbers = (
            found.cpu_shares,
            found.cpu_quota,
            found.memory_limit_in_bytes,
            found.oom_score_adj,
        );
        assert_eq!(numbers, (shares, quota, memory, score), "{resources}");
    }
}

#[test]
fn a_pod_asks_for_what_runs_at_the_same_time() {
    let asks = |cpu: &str| json!({ "requests": { "cpu": cpu }, "limits": { "cpu": cpu } });
    let pod = pod(json!({
        "initContainers": [
            { "name": "s", "restartPolicy": "Always", "resources": asks("100m") },
            { "name": "i", "resources": asks("1") },
        ],
        "containers": [
            { "name": "a", "resources": asks("200m") },
            { "name": "b", "resources": asks("300m") },
        ],
        "overhead": { "cpu": "10m" },
    }));
    // The init container beside the sidecar needs more than all others together.
    assert_eq!(requests(&pod)["cpu"], 1110);
    assert_eq!(limits(&pod)["cpu"], 1110);
}

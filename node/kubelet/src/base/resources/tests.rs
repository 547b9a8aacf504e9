use k8s_openapi::api::core::v1::Pod;
use serde_json::{Value, json};

use super::{class, huge_page_size, limits, of_container, requests};
use crate::base::pod::PodExt as _;
use crate::base::pod::with_spec as pod;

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
fn resources_convert_to_cri_limits() {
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
            json!({ "limits": { "cpu": "2", "memory": "64Mi" }, "requests": { "cpu": "2", "memory": "64Mi" } }),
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
fn pod_requests_cover_the_containers_that_run_concurrently() {
    let requesting = |cpu: &str| json!({ "requests": { "cpu": cpu }, "limits": { "cpu": cpu } });
    let pod = pod(json!({
        "initContainers": [
            { "name": "s", "restartPolicy": "Always", "resources": requesting("100m") },
            { "name": "i", "resources": requesting("1") },
        ],
        "containers": [
            { "name": "a", "resources": requesting("200m") },
            { "name": "b", "resources": requesting("300m") },
        ],
        "overhead": { "cpu": "10m" },
    }));
    // The init container beside the sidecar needs more than all others together.
    assert_eq!(requests(&pod)["cpu"], 1110);
    assert_eq!(limits(&pod)["cpu"], 1110);
}

#[test]
fn a_huge_page_medium_selects_one_of_the_requested_sizes() {
    let size =
        |requests: Value, medium| huge_page_size(&of(json!({"requests": requests})), medium).ok();
    let one = json!({"hugepages-2Mi": "4Mi"});
    let two = json!({"hugepages-2Mi": "4Mi", "hugepages-1Gi": "1Gi"});
    assert_eq!(size(one.clone(), "HugePages"), Some(2 << 20));
    assert_eq!(size(one, "HugePages-1Gi"), None);
    assert_eq!(size(two.clone(), "HugePages-1Gi"), Some(1 << 30));
    assert_eq!(size(two, "HugePages"), None);
}

#[test]
fn a_container_without_limits_has_those_of_its_pod() {
    let spec = json!({
        "resources": {"limits": {"cpu": "500m", "memory": "64Mi"}},
        "containers": [{"name": "a", "resources": {"limits": {"memory": "32Mi"}}}],
    });
    let pod = pod(spec);
    let resources = of_container(&pod, &pod.spec().containers[0], 1 << 30);
    assert_eq!(resources.cpu_quota, 50_000);
    assert_eq!(resources.memory_limit_in_bytes, 32 << 20);
}

#[test]
fn oom_scores_count_the_pods_request_and_spare_sidecars() {
    let pod = pod(json!({
        "resources": { "requests": { "memory": "400" } },
        "initContainers": [{ "name": "sidecar", "restartPolicy": "Always" }],
        "containers": [{ "name": "a", "resources": { "requests": { "memory": "200" } } }],
    }));
    for member in pod.members() {
        assert_eq!(
            of_container(&pod, &member.container, 1000).oom_score_adj,
            700
        );
    }
}

//! A node's size is reported and enforced.

use serde_json::{Value, json};

use super::{get, with_cluster};
use crate::laptop::{Laptop, web_pod};

#[test]
fn a_pod_that_fills_a_node_dies_and_the_node_lives() {
    let Some(laptop) = with_cluster("sizes") else {
        return;
    };
    assert_eq!(
        get(&laptop, "nodes", ".items[*].status.capacity.cpu"),
        "500m 1"
    );
    assert_eq!(
        get(&laptop, "nodes", ".items[*].status.capacity.memory"),
        "512Mi 1Gi"
    );
    let processes = || laptop.cluster("shell kind node-1 -- pgrep -f ^pintle.join");
    let before = processes();

    // A limit may be above the node's size, and a request may not.
    let mut modest = web_pod("modest", "node-1");
    modest["spec"]["containers"][0]["resources"] =
        json!({"requests": {"cpu": "10m", "memory": "32Mi"}, "limits": {"cpu": "2"}});
    laptop.apply(&modest);
    let mut large = web_pod("large", "node-1");
    large["spec"]["containers"][0]["resources"] = json!({"requests": {"cpu": "600m"}});
    laptop.apply(&large);
    laptop.await_kubectl("get pod large -o yaml", "Insufficient cpu");
    laptop.await_kubectl("get pod modest", "Running");
    let quota =
        |file| laptop.try_cluster(&format!("shell kind node-1 -- cat /sys/fs/cgroup/{file}"));
    let quota = quota("cpu.max").or_else(|_| quota("cpu/cpu.cfs_quota_us"));
    assert_eq!(quota.unwrap().split_whitespace().next(), Some("50000"));
    assert_reports_own_usage(&laptop);

    laptop.apply(&pod(
        "sudden",
        "exec dd if=/dev/zero of=/dev/null bs=700M count=1",
    ));
    laptop.await_kubectl("get pod sudden -o jsonpath={.status.phase}", "Failed");
    let reasons = get(&laptop, "pod sudden", ".status..reason");
    assert!(
        reasons.contains("OOMKilled") || reasons.contains("Evicted"),
        "{reasons}"
    );
    laptop.apply(&pod(
        "steady",
        "dd if=/dev/zero bs=320M count=1 | sleep 999",
    ));
    laptop.await_kubectl("get pod steady -o jsonpath={.status.reason}", "Evicted");
    laptop.await_kubectl(
        "get node node-1 -o jsonpath={.spec.taints}",
        "memory-pressure",
    );
    assert_eq!(laptop.kubectl("exec modest -- hostname"), "modest\n");
    assert_eq!(
        get(
            &laptop,
            "pod modest",
            ".status.containerStatuses[0].restartCount"
        ),
        "0"
    );
    assert_eq!(processes(), before);

    laptop.cluster("edit kind --node node-1 --cpus 1");
    laptop.await_kubectl("get pod large", "Running");
    laptop.cluster("node add kind --memory 256Mi");
    assert_eq!(
        get(&laptop, "node node-2", ".status.capacity['cpu','memory']"),
        "1 256Mi"
    );
}

fn assert_reports_own_usage(laptop: &Laptop) {
    let top = "top node node-1 --no-headers";
    laptop.await_kubectl(top, "Mi");
    let row = laptop.kubectl(top);
    let used = row
        .split_whitespace()
        .find_map(|it| it.strip_suffix("Mi")?.parse::<u32>().ok());
    assert!((1..256).contains(&used.unwrap()), "{row}");
}

fn pod(name: &str, script: &str) -> Value {
    let mut pod = web_pod(name, "node-1");
    pod["spec"]["restartPolicy"] = "Never".into();
    pod["spec"]["tolerations"] =
        json!([{"key": "node.kubernetes.io/memory-pressure", "operator": "Exists"}]);
    pod["spec"]["containers"][0]["command"][2] = script.into();
    pod
}

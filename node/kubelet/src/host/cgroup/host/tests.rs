use serde_json::{from_value, json};

use super::*;

fn confined(has_unified_memory: bool, accounts_swap: bool) -> LinuxContainerResources {
    let limits = json!({"memory": "32Mi", "hugepages-2Mi": "4Mi"});
    let container = json!({"name": "a", "resources": {"limits": limits}});
    let pod: Pod = from_value(json!({"spec": {"containers": [container]}})).unwrap();
    let container = &pod.spec().containers[0];
    let capacity = json!({"memory": "1Gi", "hugepages-64Ki": "0", "hugepages-2Mi": "8Mi", "hugepages-1Gi": "1Gi"});
    let mut resources = resources::of_container(&pod, container, 1 << 30);
    let host = Host {
        has_unified_memory,
        accounts_swap,
    };
    let capacity = from_value(capacity).unwrap();
    host.confine(&mut resources, &pod, container, &capacity);
    resources
}

#[test]
fn swap_is_denied_where_the_kernel_accounts_for_it() {
    let v1 = confined(false, true);
    assert_eq!(v1.memory_swap_limit_in_bytes, 32 << 20);
    assert!(v1.unified.is_empty());
    assert_eq!(confined(false, false).memory_swap_limit_in_bytes, 0);
    assert_eq!(
        json!(confined(true, true).unified),
        json!({"memory.oom.group": "1", "memory.swap.max": "0"})
    );
    assert_eq!(
        json!(confined(true, false).unified),
        json!({"memory.oom.group": "1"})
    );
}

#[test]
fn each_huge_page_size_of_the_node_is_limited() {
    let limits = confined(true, true).hugepage_limits;
    let limits: Vec<_> = limits.iter().map(|it| (&*it.page_size, it.limit)).collect();
    assert_eq!(limits, [("1GB", 0), ("2MB", 4 << 20)]);
}

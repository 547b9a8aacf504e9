use serde_json::{from_value, json};

use super::*;

fn pod(cpu: &str, memory: &str) -> Pod {
    let container = json!({"name": "a", "resources": {"requests": {"cpu": cpu, "memory": memory}}});
    from_value(json!({"spec": {"containers": [container]}})).unwrap()
}

#[test]
fn only_raised_requests_have_to_fit() {
    let allocatable = from_value(json!({"cpu": "2", "memory": "1000"})).unwrap();
    // Memory is overcommitted already.
    let (allocated, other) = (pod("500m", "600"), pod("1", "600"));
    let admit = |cpu, memory| {
        let rejection = admit(&pod(cpu, memory), &allocated, &[&other], &allocatable).err();
        rejection.map(|it| format!("{}: {}", it.reason, it.message))
    };
    assert_eq!(admit("1", "500"), None);
    assert_eq!(
        admit("1001m", "600").unwrap(),
        "Deferred: Node didn't have enough resource: cpu, requested: 1001, used: 1000, capacity: 2000"
    );
    assert_eq!(
        admit("1001m", "1001").unwrap(),
        "Infeasible: Node didn't have enough capacity: memory, requested: 1001, capacity: 1000"
    );
}

use serde_json::json;

use super::*;

fn prepare_update(new: &mut Value, old: &Value) {
    keep_allocated(new, old);
    drop_type_dependents(new, old);
}

fn spec(kind: &str) -> Value {
    json!({
        "type": kind, "clusterIP": "10.0.0.9", "clusterIPs": ["10.0.0.9"], "ipFamilies": ["IPv4"],
        "ipFamilyPolicy": "SingleStack",
        "ports": [{"port": 80, "protocol": "TCP", "nodePort": 30080}],
    })
}

#[test]
fn omitted_allocations_are_kept() {
    let old = json!({"spec": spec("NodePort")});
    let mut new = json!({"spec": {"type": "NodePort", "ports": [{"port": 80, "protocol": "TCP"}, {"name": "b", "port": 81, "protocol": "TCP"}]}});
    prepare_update(&mut new, &old);
    assert_eq!(new["spec"]["clusterIPs"], json!(["10.0.0.9"]));
    assert_eq!(new["spec"]["ports"][0]["nodePort"], 30080);
    assert_eq!(new["spec"]["ports"][1]["nodePort"], Value::Null);
}

#[test]
fn fields_of_the_former_type_are_dropped() {
    let old = json!({"spec": spec("NodePort")});
    let mut new = json!({"spec": spec("ClusterIP")});
    prepare_update(&mut new, &old);
    assert_eq!(
        new["spec"]["ports"],
        json!([{"port": 80, "protocol": "TCP"}])
    );
    assert_eq!(new["spec"]["clusterIP"], "10.0.0.9");
    let mut new = json!({"spec": spec("ExternalName")});
    prepare_update(&mut new, &old);
    assert_eq!(
        new["spec"],
        json!({"type": "ExternalName", "ports": [{"port": 80, "protocol": "TCP"}]})
    );
}

use serde_json::{Value, json};

use super::*;

fn limits(spec: &Value) -> Limits {
    Limits::of(&serde_json::from_value(json!({"spec": spec})).unwrap())
}

#[test]
fn only_limits_on_disk_are_measured() {
    let spec = json!({
        "containers": [{"name": "a", "resources": {"limits": {"memory": "1Mi", "ephemeral-storage": "0"}}}],
        "volumes": [
            {"name": "plain", "emptyDir": {}},
            {"name": "zero", "emptyDir": {"sizeLimit": "0"}},
            {"name": "memory", "emptyDir": {"medium": "Memory", "sizeLimit": "1Mi"}},
        ],
    });
    assert_eq!(limits(&spec), Limits::default());
}

#[test]
fn volumes_are_checked_first_then_the_pod_then_its_containers() {
    let container =
        |name| json!({"name": name, "resources": {"limits": {"ephemeral-storage": "2Mi"}}});
    let limits = limits(&json!({
        "containers": [container("a"), container("b")],
        "volumes": [{"name": "v", "emptyDir": {"sizeLimit": "1Mi"}}],
    }));
    let excess = |v: i64, a: i64, b: i64| {
        limits.excess(&Usage {
            volumes: [("v".to_owned(), v << 20)].into(),
            containers: [("a".to_owned(), a << 20), ("b".to_owned(), b << 20)].into(),
            hosts: 0,
        })
    };
    assert_eq!(excess(1, 2, 1), None);
    assert_eq!(
        excess(2, 3, 3).unwrap(),
        r#"Usage of EmptyDir volume "v" exceeds the limit "1Mi". "#
    );
    assert_eq!(
        excess(1, 2, 2).unwrap(),
        "Pod ephemeral local storage usage exceeds the total limit of containers 4Mi. "
    );
    assert_eq!(
        excess(0, 0, 3).unwrap(),
        r#"Container b exceeded its local ephemeral storage limit "2Mi". "#
    );
}

use serde_json::json;

use super::{Path, writable_paths};

#[test]
fn only_host_paths_that_are_mounted_writable_count() {
    let pod = json!({"spec": {
        "initContainers": [{"volumeMounts": [{"name": "rows"}, {"name": "scratch"}]}],
        "containers": [{"volumeMounts": [{"name": "code", "readOnly": true}]}],
        "volumes": [
            {"name": "rows", "hostPath": {"path": "/mnt/data"}},
            {"name": "code", "hostPath": {"path": "/src"}},
            {"name": "unused", "hostPath": {"path": "/srv"}},
            {"name": "scratch", "emptyDir": {}},
        ],
    }});
    let workload = json!({"spec": {"template": pod}});
    for (kind, object) in [
        ("CronJob", json!({"spec": {"jobTemplate": workload}})),
        ("DaemonSet", workload),
        ("Pod", pod),
        (
            "PersistentVolume",
            json!({"spec": {"hostPath": {"path": "/mnt/data"}}}),
        ),
        (
            "PersistentVolume",
            json!({"spec": {"local": {"path": "/mnt/data/"}}}),
        ),
    ] {
        assert_eq!(
            writable_paths(kind, &object),
            [Path::new("/mnt/data")].into(),
            "{kind}"
        );
    }
}

use super::*;

#[test]
fn names_tell_their_objects() {
    let plural =
        |name: &str| source(name).map(|source| format!("{}.{}", source.plural, source.group));
    for (name, expected) in [
        ("count/deployments.apps", "deployments.apps"),
        ("count/pods", "pods."),
        ("cpu", "pods."),
        ("limits.memory", "pods."),
        ("requests.hugepages-2Mi", "pods."),
        ("hugepages-2Mi", "pods."),
        ("requests.example.com/gpu", "pods."),
        ("services.nodeports", "services."),
        ("requests.storage", "persistentvolumeclaims."),
        (
            "gold.storageclass.storage.k8s.io/requests.storage",
            "persistentvolumeclaims.",
        ),
        ("secrets", "secrets."),
    ] {
        assert_eq!(plural(name).as_deref(), Some(expected), "{name}");
    }
    for name in [
        "limits.example.com/gpu",
        "requests.kubernetes.io/x",
        "nodes",
        "",
    ] {
        assert_eq!(source(name), None, "{name}");
    }
    assert_eq!(
        source("count/jobs.batch").unwrap().count(),
        "count/jobs.batch"
    );
}

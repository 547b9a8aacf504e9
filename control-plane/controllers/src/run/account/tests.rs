use super::names_object;

#[test]
fn object_paths_are_distinguished_from_collections_and_discovery() {
    for path in [
        "/api",
        "/api/v1",
        "/apis/apps",
        "/apis/apps/v1",
        "/api/v1/namespaces",
        "/api/v1/namespaces/n/pods",
        "/apis/apps/v1/replicasets",
        "/apis/apps/v1/namespaces/status/replicasets",
    ] {
        assert!(!names_object(path), "{path}");
    }
    for path in [
        "/api/v1/namespaces/n",
        "/api/v1/namespaces/n/status",
        "/api/v1/nodes/a",
        "/api/v1/namespaces/n/pods/a",
        "/apis/apps/v1/namespaces/n/replicasets/a/scale",
    ] {
        assert!(names_object(path), "{path}");
    }
}

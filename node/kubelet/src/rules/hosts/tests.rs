use serde_json::json;

use super::{file, name};
use crate::rules::plan::tests::pod;

#[test]
fn names() {
    let long = "a".repeat(70);
    for (spec, host, domain) in [
        (json!({ "containers": [] }), "web", ""),
        (json!({ "containers": [], "hostname": "db" }), "db", ""),
        (
            json!({ "containers": [], "subdomain": "all" }),
            "web",
            "all.default.svc.cluster.local",
        ),
        (
            json!({ "containers": [], "hostname": long }),
            &long[..63],
            "",
        ),
    ] {
        let found = name(&pod(spec.clone()), "cluster.local");
        assert_eq!(found, (host.to_owned(), domain.to_owned()), "{spec}");
    }
}

#[test]
fn the_file_names_the_pod_and_its_aliases() {
    let pod = pod(json!({
        "containers": [],
        "subdomain": "all",
        "hostAliases": [{ "ip": "192.0.2.9", "hostnames": ["foo", "bar"] }],
    }));
    let text = file(&pod, &["10.0.0.7".to_owned()], "cluster.local", "");
    assert!(
        text.starts_with("# Kubernetes-managed hosts file.\n127.0.0.1\tlocalhost\n"),
        "{text}"
    );
    assert!(
        text.contains("\n10.0.0.7\tweb.all.default.svc.cluster.local\tweb\n"),
        "{text}"
    );
    assert!(
        text.ends_with("\n# Entries added by HostAliases.\n192.0.2.9\tfoo\tbar\n"),
        "{text}"
    );
}

#[test]
fn host_network_pods_get_the_nodes_hosts_file() {
    let pod = pod(json!({ "containers": [], "hostNetwork": true }));
    let text = file(&pod, &[], "cluster.local", "127.0.0.1 localhost\n");
    assert_eq!(
        text,
        "# Kubernetes-managed hosts file (host network).\n127.0.0.1 localhost\n"
    );
}

#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::path::Path;

use super::{MIRROR, is_mirror, mirror, pod};
use crate::base::pod::{PodExt as _, is_static};

const MANIFEST: &str = "apiVersion: v1\nkind: Pod\nmetadata: {name: etcd}\nspec:\n  containers:\n  - {name: a, image: etcd}\n";

#[test]
fn a_manifest_becomes_a_pod_of_the_node() {
    let path = Path::new("/manifests/etcd.yaml");
    let static_pod = pod(MANIFEST.as_bytes(), path, "n1").unwrap();
    assert_eq!(
        (static_pod.namespace(), static_pod.name()),
        ("default", "etcd-n1")
    );
    assert_eq!(static_pod.spec().node_name.as_deref(), Some("n1"));
    // The API server's defaults apply.
    assert_eq!(static_pod.spec().restart_policy.as_deref(), Some("Always"));
    assert_eq!(static_pod.uid().len(), 32);
    assert!(is_static(&static_pod) && !is_mirror(&static_pod));
    let same = pod(MANIFEST.as_bytes(), path, "n1").unwrap();
    assert_eq!(same.uid(), static_pod.uid());
    let other = pod(format!("{MANIFEST} ").as_bytes(), path, "n1").unwrap();
    assert_ne!(other.uid(), static_pod.uid());

    let mirror_pod = mirror(&static_pod);
    assert!(is_mirror(&mirror_pod) && mirror_pod.metadata.uid.is_none());
    assert_eq!(
        mirror_pod.metadata.annotations.unwrap()[MIRROR],
        static_pod.uid()
    );
}

#[test]
fn invalid_manifests_are_rejected() {
    for text in ["", "kind: Service\n", "apiVersion: v1\nkind: Pod\n", "{"] {
        assert!(
            pod(text.as_bytes(), Path::new("x"), "n1").is_err(),
            "{text:?}"
        );
    }
}

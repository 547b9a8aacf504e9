#![allow(clippy::unwrap_used, reason = "a test that cannot unwrap has failed")]

use std::path::Path;

use super::{MIRROR, is_mirror, mirror, pod};
use crate::pod::{PodExt as _, is_static};

const MANIFEST: &str = "apiVersion: v1\nkind: Pod\nmetadata: {name: etcd}\nspec:\n  containers:\n  - {name: a, image: etcd}\n";

#[test]
fn a_manifest_becomes_a_pod_of_the_node() {
    let path = Path::new("/manifests/etcd.yaml");
    let made = pod(MANIFEST.as_bytes(), path, "n1").unwrap();
    assert_eq!((made.namespace(), made.name()), ("default", "etcd-n1"));
    assert_eq!(made.spec().node_name.as_deref(), Some("n1"));
    // The API server's defaults apply.
    assert_eq!(made.spec().restart_policy.as_deref(), Some("Always"));
    assert_eq!(made.uid().len(), 32);
    assert!(is_static(&made) && !is_mirror(&made));
    let same = pod(MANIFEST.as_bytes(), path, "n1").unwrap();
    assert_eq!(same.uid(), made.uid());
    let other = pod(format!("{MANIFEST} ").as_bytes(), path, "n1").unwrap();
    assert_ne!(other.uid(), made.uid());

    let copy = mirror(&made);
    assert!(is_mirror(&copy) && copy.metadata.uid.is_none());
    assert_eq!(copy.metadata.annotations.unwrap()[MIRROR], made.uid());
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

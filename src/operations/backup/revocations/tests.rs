use std::collections::BTreeMap;

use apiserver::storage::encoding;
use bytes::Bytes;
use serde_json::{Value, json};

use super::{CONFIG_MAPS, Granted, NODES, Revocations, SECRETS};
use crate::state::cluster_record::Access;

const REMOVED: &str = "2026-03-04T05:06:07Z";

fn record(node: &str, uid: &str, removed: &str) -> Value {
    json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": node},
        "data": {"node": node, "uid": uid, "removed": removed},
    })
}

fn snapshot() -> Granted {
    let mut values = BTreeMap::new();
    for id in ["leaked", "wanted"] {
        values.insert(format!("{SECRETS}bootstrap-token-{id}"), Bytes::new());
    }
    for node in ["deleted", "rejoined"] {
        values.insert(format!("{NODES}{node}"), Bytes::new());
    }
    for (node, uid, removed) in [
        ("deleted", "old", ""),
        ("rejoined", "old", ""),
        ("former", "", REMOVED),
    ] {
        let stored = encoding::encode(&mut record(node, uid, removed), true).unwrap();
        values.insert(format!("{CONFIG_MAPS}{node}"), stored);
    }
    let time = "2026-03-04T00:00:00Z".parse().unwrap();
    Granted { values, time }
}

fn present() -> Access {
    let nodes = [
        ("deleted", ""),
        ("rejoined", "new"),
        ("former", ""),
        ("later", ""),
    ];
    Access {
        tokens: ["wanted".to_owned()].into(),
        removals: nodes
            .map(|(node, uid)| (node.to_owned(), record(node, uid, REMOVED)))
            .into(),
    }
}

/// The names at the end of each warning.
fn named(revocations: &Revocations) -> Vec<&str> {
    revocations
        .warnings
        .iter()
        .map(|it| it.rsplit_once(": ").unwrap().1)
        .collect()
}

#[test]
fn only_the_snapshots_deleted_nodes_get_their_access_back_on_request() {
    let kept = Revocations::new(&snapshot(), Some(&present()), Some(false)).unwrap();
    assert_eq!(named(&kept), ["leaked", "later", "deleted"]);
    assert!(kept.omits(b"/registry/secrets/kube-system/bootstrap-token-leaked"));
    assert!(kept.omits(b"/registry/secrets/kube-system/pintle-join-leaked"));
    assert!(!kept.omits(b"/registry/secrets/kube-system/bootstrap-token-wanted"));
    assert!(!kept.omits(b"/registry/minions/deleted"));
    let expected = [
        record("later", "", REMOVED),
        record("rejoined", "old", REMOVED),
    ];
    assert_eq!(kept.additions.len(), expected.len());
    for ((key, value), expected) in kept.additions.iter().zip(expected) {
        assert!(kept.omits(key));
        assert_eq!(encoding::decode(value).unwrap()["data"], expected["data"]);
    }
}

#[test]
fn deleted_nodes_stay_removed() {
    let kept = Revocations::new(&snapshot(), Some(&present()), None).unwrap();
    assert_eq!(named(&kept), ["leaked", "deleted, later"]);
    assert!(kept.omits(b"/registry/minions/deleted"));
    assert!(!kept.omits(b"/registry/minions/rejoined"));
}

#[test]
fn what_cannot_stay_revoked_is_named() {
    let mut granted = snapshot();
    let unknown = Revocations::new(&granted, None, None).unwrap();
    assert_eq!(named(&unknown), ["leaked, wanted", "deleted, rejoined"]);
    assert!(unknown.omitted.is_empty());
    assert!(Revocations::new(&granted, None, Some(true)).is_err());

    granted.values.insert(
        format!("{CONFIG_MAPS}other"),
        "k8s:enc:secretbox:v1:key:".into(),
    );
    let encrypted = Revocations::new(&granted, Some(&present()), Some(false)).unwrap();
    assert_eq!(
        named(&encrypted),
        ["leaked", "deleted, former, later, rejoined"]
    );
    assert!(encrypted.additions.is_empty());
    assert!(Revocations::new(&granted, Some(&present()), None).is_err());
    granted.time = "2026-03-05T00:00:00Z".parse().unwrap();
    assert!(Revocations::new(&granted, Some(&present()), None).is_ok());
}

#[test]
fn a_damaged_removal_is_given_up_only_on_request() {
    let mut access = present();
    access.removals.get_mut("later").unwrap()["kind"] = "Damaged".into();
    let kept = Revocations::new(&snapshot(), Some(&access), Some(false)).unwrap();
    assert_eq!(named(&kept), ["leaked", "deleted", "later"]);
    assert_eq!(kept.additions.len(), 1);
    assert!(Revocations::new(&snapshot(), Some(&access), None).is_err());
}

use serde_json::{Value, json};

use super::*;

fn volume(name: &str, size: &str, more: Value) -> Arc<PersistentVolume> {
    let mut volume = json!({"metadata": {"name": name}, "status": {"phase": "Available"},
        "spec": {"capacity": {"storage": size}, "accessModes": ["ReadWriteOnce"], "storageClassName": "c"}});
    volume["spec"]
        .as_object_mut()
        .unwrap()
        .extend(more.as_object().unwrap().clone());
    Arc::new(serde_json::from_value(volume).unwrap())
}

fn claim(more: Value) -> PersistentVolumeClaim {
    let mut claim = json!({"metadata": {"name": "p", "namespace": "n", "uid": "u"}, "spec": {
        "resources": {"requests": {"storage": "5Gi"}}, "accessModes": ["ReadWriteOnce"], "storageClassName": "c"}});
    claim["spec"]
        .as_object_mut()
        .unwrap()
        .extend(more.as_object().unwrap().clone());
    serde_json::from_value(claim).unwrap()
}

#[test]
fn the_smallest_volume_that_fits_is_taken() {
    let all = [
        volume("small", "1Gi", json!({})),
        volume("large", "100Gi", json!({})),
        volume("right", "10Gi", json!({})),
        volume("other", "6Gi", json!({"storageClassName": "d"})),
        volume(
            "taken",
            "5Gi",
            json!({"claimRef": {"name": "x", "namespace": "n"}}),
        ),
    ];
    let found = |claim: &PersistentVolumeClaim, is_delayed| {
        find(claim, &all, is_delayed).map(|volume| volume.name_any())
    };
    assert_eq!(found(&claim(json!({})), false).as_deref(), Some("right"));
    assert_eq!(found(&claim(json!({})), true), None);
    assert_eq!(
        found(&claim(json!({"accessModes": ["ReadWriteMany"]})), false),
        None
    );
    assert_eq!(
        found(&claim(json!({"storageClassName": "d"})), false).as_deref(),
        Some("other")
    );
    let own = volume(
        "own",
        "50Gi",
        json!({"claimRef": {"name": "p", "namespace": "n"}}),
    );
    let all = [all[2].clone(), own];
    assert_eq!(
        find(&claim(json!({})), &all, true).unwrap().name_any(),
        "own"
    );
}

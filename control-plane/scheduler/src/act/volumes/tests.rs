use super::*;

#[test]
fn a_volume_that_has_changed_since_the_decision_is_not_taken() {
    let cached = json!({
        "metadata": {"name": "v", "deletionTimestamp": null},
        "spec": {"storageClassName": "a", "claimRef": null}, "status": {"phase": "Available"},
    });
    let planned = read_volume(&cached).unwrap();
    let claim = Claim {
        namespace: "n".to_owned(),
        name: "c".to_owned(),
        uid: "own".to_owned(),
        ..Claim::default()
    };
    for (pointer, value, is_taken) in [
        ("/spec/claimRef", Value::Null, true),
        (
            "/spec/claimRef",
            json!({"namespace": "n", "name": "c"}),
            true,
        ),
        (
            "/spec/claimRef",
            json!({"namespace": "n", "name": "other"}),
            false,
        ),
        (
            "/spec/claimRef",
            json!({"namespace": "n", "name": "c", "uid": "earlier"}),
            false,
        ),
        ("/spec/storageClassName", json!("b"), false),
        ("/status/phase", json!("Pending"), false),
        (
            "/metadata/deletionTimestamp",
            json!("2026-01-01T00:00:00Z"),
            false,
        ),
    ] {
        let mut live = cached.clone();
        *live.pointer_mut(pointer).unwrap() = value;
        assert_eq!(
            set_claim_ref(&mut live, &claim, &planned).unwrap(),
            is_taken,
            "{live}"
        );
        assert_eq!(
            check_claim_ref(&live, &claim, &planned).is_ok(),
            is_taken,
            "{live}"
        );
    }
}

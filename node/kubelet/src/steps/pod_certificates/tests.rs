use super::*;

const NOW: Timestamp = Timestamp::constant(1_800_000_000, 0);

/// A slot that has the certificate `old`, and has requested one for the key `new key`.
fn refreshing() -> (Slot, Pending) {
    let slot = Slot {
        issued: Some(Credentials {
            key: "old key".to_owned(),
            chain: "old".to_owned(),
        }),
        ..Slot::default()
    };
    let pending = Pending {
        name: "req-1".to_owned(),
        key: "new key".to_owned(),
        since: NOW,
    };
    (slot, pending)
}

fn held(slot: &Slot) -> [&str; 2] {
    let issued = slot.issued.as_ref().unwrap();
    [&issued.key, &issued.chain]
}

#[test]
fn a_refresh_replaces_key_and_chain_and_is_due_when_the_signer_says() {
    let hour = SignedDuration::from_hours(1);
    for (requested, due) in [(hour, hour), (-hour, MIN_REFRESH)] {
        let (mut slot, pending) = refreshing();
        let status = json!({
            "conditions": [{"type": "Issued"}],
            "certificateChain": "new",
            "beginRefreshAt": (NOW + requested).to_string(),
        });
        slot.observe(pending, &status, NOW).unwrap();
        assert_eq!((held(&slot), slot.due), (["new key", "new"], NOW + due));
        assert!(slot.pending.is_none());
    }
}

#[test]
fn a_pending_or_denied_refresh_keeps_the_certificate() {
    let (mut slot, pending) = refreshing();
    slot.observe(pending, &Value::Null, NOW).unwrap();
    assert_eq!(
        (held(&slot), slot.due),
        (["old key", "old"], NOW + MIN_POLL)
    );

    let pending = slot.pending.take().unwrap();
    let status = json!({"conditions": [{"type": "Denied", "reason": "Policy", "message": "no"}]});
    assert_eq!(
        slot.observe(pending, &status, NOW).unwrap_err().to_string(),
        r#"PodCertificateRequest "req-1" is Denied (Policy): no"#
    );
    let expected = (["old key", "old"], NOW + DENIAL_BACKOFF);
    assert_eq!((held(&slot), slot.due), expected);
    assert!(slot.pending.is_none());
}

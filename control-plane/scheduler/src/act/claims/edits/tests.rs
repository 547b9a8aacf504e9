use super::*;
use crate::fixture::pod;

#[test]
fn an_allocation_is_never_overwritten_and_outlives_all_but_its_last_consumer() {
    let mut live = json!({"metadata": {"uid": "c"}});
    let (pending, allocation) = (Claim::read(&live), json!({"devices": {}}));
    let (a, b) = (pod("a", json!({})), pod("b", json!({})));
    assert!(!reserve(&mut live, &pending, Some(&allocation), &a));
    assert!(protect(&mut live, &pending));
    assert!(reserve(&mut live, &pending, Some(&allocation), &a));
    assert!(!reserve(&mut live, &pending, Some(&allocation), &b));
    let allocated = Claim::read(&live);
    assert!(reserve(&mut live, &allocated, None, &b));
    assert!(unreserve(&mut live, &pending, &a, true));
    assert!(!unprotect(&mut live, &pending));
    assert!(unreserve(&mut live, &allocated, &b, true));
    assert!(unprotect(&mut live, &pending));
    assert!(!reserve(&mut live, &allocated, None, &b));
}

#[test]
fn binding_conditions_decide_readiness() {
    let result =
        json!({"device": "d", "bindingConditions": ["Up"], "bindingFailureConditions": ["Down"]});
    for (condition, expected) in [("Other", Some(false)), ("Up", Some(true)), ("Down", None)] {
        let claim = Claim::read(&json!({"status": {
            "allocation": {"devices": {"results": [result]}},
            "devices": [{"device": "d", "conditions": [{"type": condition, "status": "True"}]}],
        }}));
        assert_eq!(is_ready(&claim).ok(), expected);
    }
}

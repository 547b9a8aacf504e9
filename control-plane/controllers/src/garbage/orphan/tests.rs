use super::*;

#[test]
fn references_are_removed_by_uid() {
    let mut object = json!({"metadata": {"ownerReferences": [
        {"uid": "a", "name": "x"}, {"uid": "b", "name": "x"}, {"uid": "a", "name": "y"},
    ]}});
    assert!(without_owners(&mut object, &["a".into()]));
    assert_eq!(
        object["metadata"]["ownerReferences"],
        json!([{"uid": "b", "name": "x"}])
    );
    assert!(!without_owners(&mut object, &["a".into()]));
    assert!(!without_owners(&mut json!({"metadata": {}}), &["a".into()]));
}

#[test]
fn only_the_named_finalizer_is_removed() {
    let mut object = json!({"metadata": {"finalizers": ["mine", "orphan"]}});
    assert!(without_finalizer(&mut object, ORPHAN));
    assert_eq!(object["metadata"]["finalizers"], json!(["mine"]));
    assert!(!without_finalizer(&mut object, ORPHAN));
}

#[test]
fn block_owner_deletion_is_cleared() {
    let mut object = json!({"metadata": {"ownerReferences": [
        {"uid": "a", "blockOwnerDeletion": true}, {"uid": "b"},
    ]}});
    assert!(unblocked(&mut object));
    assert_eq!(
        object["metadata"]["ownerReferences"],
        json!([{"uid": "a", "blockOwnerDeletion": false}, {"uid": "b"}])
    );
    assert!(!unblocked(&mut object));
}

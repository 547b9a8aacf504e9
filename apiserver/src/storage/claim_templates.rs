//! Restores what protobuf does not store of a StatefulSet's volume claim templates.

use serde_json::Value;

/// Sets `apiVersion` and `kind` in the claim templates of a StatefulSet, as kube-apiserver does in every response.
/// Protobuf has no fields for them, so objects from requests and from storage both need this to compare equal.
pub(crate) fn set_claim_kinds(object: &mut Value) {
    let claims = object.pointer_mut("/spec/volumeClaimTemplates");
    let claims = claims.and_then(Value::as_array_mut).into_iter().flatten();
    for claim in claims.filter_map(Value::as_object_mut) {
        claim.insert("apiVersion".to_owned(), "v1".into());
        claim.insert("kind".to_owned(), "PersistentVolumeClaim".into());
    }
}

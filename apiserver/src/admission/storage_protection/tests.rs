use serde_json::json;

use super::*;
use crate::admission::fixture::{Cluster, request_for};

#[test]
fn each_kind_has_its_finalizer_once() {
    for (group, resource, kind, finalizer) in [
        (
            "",
            "persistentvolumes",
            "PersistentVolume",
            "kubernetes.io/pv-protection",
        ),
        (
            "",
            "persistentvolumeclaims",
            "PersistentVolumeClaim",
            "kubernetes.io/pvc-protection",
        ),
        (
            "storage.k8s.io",
            "volumeattributesclasses",
            "VolumeAttributesClass",
            "kubernetes.io/vac-protection",
        ),
    ] {
        let request = request_for(Operation::Create, group, resource, kind);
        let none = Cluster::default();
        let object = json!({"metadata": {"finalizers": ["a/b"]}});
        let admitted = request.admit(&StorageObjectInUseProtection, object, &none);
        let admitted = admitted.unwrap();
        assert_eq!(
            admitted["metadata"]["finalizers"],
            json!(["a/b", finalizer])
        );
        let again = request.admit(&StorageObjectInUseProtection, admitted.clone(), &none);
        assert_eq!(again.unwrap(), admitted);
    }
}

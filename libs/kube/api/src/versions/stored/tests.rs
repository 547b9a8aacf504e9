//! What no recording shows. The bytes of real servers are read in `tests/kube/stored.rs`.

use serde_json::json;

use super::*;

#[test]
fn every_old_version_has_a_type() {
    for (group, kinds, versions, _) in OLD {
        for (kind, version) in kinds
            .iter()
            .flat_map(|kind| versions.iter().map(move |it| (kind, it)))
        {
            let object = json!({"apiVersion": format!("{group}/{version}"), "kind": kind});
            let read = from_tree(object).unwrap();
            assert_eq!(read["apiVersion"], format!("{group}/v1"), "{kind}");
            assert!(is_builtin(group, kind), "{kind}");
        }
    }
}

#[test]
fn a_crd_from_before_the_list_of_versions_keeps_unknown_fields() {
    let read = from_tree(json!({
        "apiVersion": "apiextensions.k8s.io/v1beta1", "kind": "CustomResourceDefinition",
        "spec": {"version": "v3", "names": {"kind": "Spool"}, "subresources": {"status": {}}},
    }));
    let spec = &read.unwrap()["spec"];
    let version =
        json!({"name": "v3", "served": true, "storage": true, "subresources": {"status": {}}});
    assert_eq!(spec["versions"], json!([version]));
    assert_eq!(spec["preserveUnknownFields"], true);
}

#[test]
fn a_taint_rule_is_not_widened() {
    let error = from_tree(json!({
        "apiVersion": "resource.k8s.io/v1alpha3", "kind": "DeviceTaintRule",
        "spec": {"deviceSelector": {"deviceClassName": "loom"}},
    }));
    assert!(error.unwrap_err().to_string().contains("deviceClassName"));
}

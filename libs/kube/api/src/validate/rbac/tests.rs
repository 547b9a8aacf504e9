use serde_json::json;

use super::*;

fn texts(errors: Vec<Error>) -> Vec<String> {
    errors.iter().map(ToString::to_string).collect()
}

#[test]
fn roles() {
    let object = json!({"rules": [{"verbs": ["get"], "nonResourceURLs": ["/a"], "resources": ["b"]}, {}],
            "aggregationRule": {}});
    assert_eq!(
        texts(role(&object, true)),
        [
            "rules[0].nonResourceURLs: Invalid value: [\"/a\"]: namespaced rules cannot apply to non-resource URLs",
            "rules[0].nonResourceURLs: Invalid value: [\"/a\"]: rules cannot apply to both regular resources and non-resource URLs",
            "rules[1].verbs: Required value: verbs must contain at least one value",
            "rules[1].apiGroups: Required value: resource rules must supply at least one api group",
            "rules[1].resources: Required value: resource rules must supply at least one resource",
        ]
    );
    let found = texts(role(&object, false));
    assert_eq!(
        found[4],
        "aggregationRule.clusterRoleSelectors: Required value: at least one clusterRoleSelector required if aggregationRule is non-nil"
    );
}

#[test]
fn bindings() {
    let object = json!({"roleRef": {"apiGroup": GROUP, "kind": "Role", "name": "a/b"}, "subjects": [
            {"kind": "ServiceAccount", "name": "a"}, {"kind": "User", "name": "b"}, {"kind": "x"},
            {"kind": "Group", "name": "c", "apiGroup": GROUP}]});
    assert_eq!(
        texts(binding(&object, false)),
        [
            "roleRef.kind: Unsupported value: \"Role\": supported values: \"ClusterRole\"",
            "roleRef.name: Invalid value: \"a/b\": may not contain '/'",
            "subjects[0].namespace: Required value",
            "subjects[1].apiGroup: Unsupported value: \"\": supported values: \"rbac.authorization.k8s.io\"",
            "subjects[2].name: Required value",
            "subjects[2].kind: Unsupported value: \"x\": supported values: \"ServiceAccount\", \"User\", \"Group\"",
        ]
    );
    let old = json!({"roleRef": {"apiGroup": GROUP, "kind": "Role", "name": "a"}});
    let new = json!({"roleRef": {"apiGroup": GROUP, "kind": "Role", "name": "b"}});
    let found = texts(binding_update(&new, &old, true));
    assert_eq!(found.len(), 1);
    assert!(
        found[0].starts_with("roleRef: Invalid value: {")
            && found[0].ends_with(": field is immutable")
    );
}

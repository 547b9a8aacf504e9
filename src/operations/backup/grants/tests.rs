use super::*;

fn object(kind: &str, path: &str, mut fields: Value) -> (String, Value) {
    let (namespace, name) = path.split_once('/').unwrap_or(("", path));
    fields["kind"] = kind.into();
    fields["metadata"] = json!({"namespace": namespace, "name": name, "uid": "first"});
    (format!("/registry/{}s/{path}", kind.to_lowercase()), fields)
}

fn bound(kind: &str, path: &str, subjects: &[&str]) -> (String, Value) {
    let subject = |name: &&str| match name.split_once('/') {
        Some((namespace, name)) => {
            json!({"kind": "ServiceAccount", "namespace": namespace, "name": name})
        }
        None => json!({"kind": "User", "name": name}),
    };
    let subjects = Vec::from_iter(subjects.iter().map(subject));
    let role = json!({"kind": "ClusterRole", "name": "reader"});
    object(kind, path, json!({"roleRef": role, "subjects": subjects}))
}

fn reader(resources: &[&str], verbs: &[&str]) -> (String, Value) {
    let rule = json!({"apiGroups": [""], "resources": resources, "verbs": verbs});
    object("ClusterRole", "reader", json!({"rules": [rule]}))
}

fn token() -> (String, Value) {
    let (key, mut secret) = object("Secret", "shop/ci-token", json!({"data": {"token": "old"}}));
    secret["metadata"]["annotations"] = json!({"kubernetes.io/service-account.name": "ci"});
    (key, secret)
}

const ACCOUNT: &str = "/registry/serviceaccounts/shop/ci";
const EVERYWHERE: &str = "/registry/clusterrolebindings/readers";
const READER: &str = "/registry/clusterroles/reader";

fn snapshot() -> Objects {
    Objects::from([
        object("Namespace", "shop", json!({})),
        object("ServiceAccount", "shop/ci", json!({})),
        token(),
        bound("RoleBinding", "shop/staff", &["ann"]),
        bound("ClusterRoleBinding", "readers", &["bob", "shop/ci"]),
        reader(&["pods", "secrets"], &["*"]),
    ])
}

/// The snapshot as it is restored after a change.
fn restored_after(change: impl FnOnce(&mut Objects)) -> Objects {
    let (mut restored, mut later) = (snapshot(), snapshot());
    change(&mut later);
    let present = Grants::of(&later);
    present.restrict(&mut restored, &present);
    restored
}

#[test]
fn later_additions_and_renamed_bindings_change_nothing() {
    let restored = restored_after(|later| {
        later.remove(EVERYWHERE);
        later.extend([
            bound("ClusterRoleBinding", "renamed", &["shop/ci", "eve", "bob"]),
            reader(&["*"], &["*"]),
        ]);
    });
    assert_eq!(restored, snapshot());
}

#[test]
fn withdrawn_subjects_and_tokens_do_not_return() {
    let withdraw = |objects: &mut Objects| {
        objects.remove("/registry/rolebindings/shop/staff");
        objects.remove("/registry/secrets/shop/ci-token");
        objects.extend([bound("ClusterRoleBinding", "readers", &["bob"])]);
    };
    let mut expected = snapshot();
    withdraw(&mut expected);
    assert_eq!(restored_after(withdraw), expected);
    let named = Grants::of(&snapshot()).withdrawn_in(&Grants::of(&expected));
    assert_eq!(
        Vec::from_iter(named),
        [
            "clusterrole reader of serviceaccount shop/ci",
            "clusterrole reader of user \"ann\"",
            "secret shop/ci-token"
        ]
    );
}

#[test]
fn a_role_keeps_what_both_stores_allow() {
    let restored = restored_after(|later| later.extend([reader(&["pods", "nodes"], &["get"])]));
    let rule = json!({"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]});
    assert_eq!(restored[READER]["rules"], json!([rule]));
    let deleted = restored_after(|later| drop(later.remove(READER)));
    assert_eq!(deleted[READER]["rules"], json!([]));
}

#[test]
fn a_deleted_namespace_returns_with_its_permissions_but_not_its_tokens() {
    let mut restored = restored_after(|later| {
        later.retain(|key, _| !key.contains("shop"));
        later.extend([bound("ClusterRoleBinding", "readers", &["bob"])]);
    });
    let (account, secret) = (
        restored.remove(ACCOUNT).unwrap(),
        restored.remove(&token().0).unwrap(),
    );
    let uid = &account["metadata"]["uid"];
    assert_ne!(uid, "first");
    assert_eq!(
        &secret["metadata"]["annotations"]["kubernetes.io/service-account.uid"],
        uid
    );
    assert_eq!(secret["data"], json!({}));
    let mut expected = snapshot();
    expected.retain(|key, _| !key.contains("shop/ci"));
    assert_eq!(restored, expected);
}

#[test]
fn an_account_that_was_made_again_keeps_its_present_tokens() {
    let restored = restored_after(|later| {
        later.get_mut(ACCOUNT).unwrap()["metadata"]["uid"] = "second".into();
    });
    assert_eq!(restored[ACCOUNT]["metadata"]["uid"], "second");
}

#[test]
fn a_role_does_not_return_into_an_aggregated_one() {
    const PART: &str = "/registry/clusterroles/part";
    let mut earlier = snapshot();
    let (_, mut part) = object(
        "ClusterRole",
        "part",
        json!({"rules": earlier[READER]["rules"]}),
    );
    part["metadata"]["labels"] = json!({"reader": "true", "app": "shop"});
    earlier.insert(PART.to_owned(), part);
    earlier.get_mut(READER).unwrap()["aggregationRule"] =
        json!({"clusterRoleSelectors": [{"matchLabels": {"reader": "true"}}]});
    let restored_after = |change: fn(&mut Objects)| {
        let (mut restored, mut later) = (earlier.clone(), earlier.clone());
        later.get_mut(READER).unwrap()["rules"] = json!([]);
        change(&mut later);
        let present = Grants::of(&later);
        present.restrict(&mut restored, &present);
        assert_eq!(restored[READER]["rules"], json!([]));
        restored.remove(PART).unwrap()
    };
    assert_eq!(
        restored_after(|later| drop(later.remove(PART)))["rules"],
        json!([])
    );
    let unlabelled =
        restored_after(|later| later.get_mut(PART).unwrap()["metadata"]["labels"] = json!({}));
    assert_eq!(unlabelled["rules"], earlier[PART]["rules"]);
    assert_eq!(unlabelled["metadata"]["labels"], json!({"app": "shop"}));
}

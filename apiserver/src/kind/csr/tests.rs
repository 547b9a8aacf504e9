use serde_json::json;

use super::{identify, keep};
use crate::authn::User;

#[test]
fn server_sets_the_requester() {
    let mut request = json!({"spec": {
        "request": "x", "username": "root", "uid": "0", "groups": ["system:masters"], "extra": {"a": ["b"]},
    }});
    let user = User {
        name: "jane".into(),
        groups: vec!["system:authenticated".into()],
        ..User::default()
    };
    identify(&mut request, &user);
    let spec = json!({"request": "x", "username": "jane", "groups": ["system:authenticated"]});
    assert_eq!(request["spec"], spec);
}

#[test]
fn the_spec_is_immutable_and_signers_cannot_edit_an_approval() {
    let approved = json!({"type": "Approved", "reason": "a"});
    let old = json!({"spec": {"request": "x"}, "status": {"conditions": [approved]}});
    let mut new = json!({"spec": {"request": "y"}});
    keep(&mut new, &old, "");
    assert_eq!(new["spec"], old["spec"]);
    let failed = json!({"type": "Failed"});
    let mut new = json!({"status": {"conditions": [failed, {"type": "Approved", "reason": "b"}]}});
    keep(&mut new, &old, "status");
    assert_eq!(new["status"]["conditions"], json!([failed, approved]));
}

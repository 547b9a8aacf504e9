use crate::authn::User;
use crate::authz::Attributes;

use super::forbidden_message;

fn user(name: &str) -> User {
    User {
        name: name.into(),
        ..User::default()
    }
}

#[test]
fn messages_match_kubernetes() {
    let jane = user("jane");
    let list = Attributes {
        namespace: "default",
        ..Attributes::of_resource(&jane, "list", "", "pods")
    };
    assert_eq!(
        forbidden_message(&list, ""),
        "pods is forbidden: User \"jane\" cannot list resource \"pods\" in API group \"\" in the namespace \"default\""
    );
    let scale = Attributes {
        subresource: "scale",
        name: "web",
        ..Attributes::of_resource(&jane, "update", "apps", "deployments")
    };
    assert_eq!(
        forbidden_message(&scale, "RBAC: no"),
        "deployments.apps \"web\" is forbidden: User \"jane\" cannot update resource \"deployments/scale\" in API group \"apps\" at the cluster scope: RBAC: no"
    );
    let anonymous = user("system:anonymous");
    assert_eq!(
        forbidden_message(&Attributes::of_path(&anonymous, "get", "/metrics"), ""),
        "forbidden: User \"system:anonymous\" cannot get path \"/metrics\""
    );
    let html = user("<b>&");
    assert_eq!(
        forbidden_message(&Attributes::of_path(&html, "get", "/"), "<"),
        "forbidden: User \"&lt;b&gt;&amp;\" cannot get path \"/\": <"
    );
}

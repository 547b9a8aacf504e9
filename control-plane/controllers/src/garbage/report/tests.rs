use super::*;

#[test]
fn the_event_matches_that_of_kubernetes() {
    let owner = Owner {
        api_version: "v1".to_owned(),
        kind: "ConfigMap".to_owned(),
        name: "o".to_owned(),
        uid: "u1".into(),
        blocks: false,
    };
    let dependent = Identity {
        api_version: "apps/v1".to_owned(),
        kind: "Deployment".to_owned(),
        name: "d".to_owned(),
        uid: "u2".into(),
        namespace: "n".to_owned(),
    };
    let event = event(&InvalidNamespace { dependent, owner }, "1", "t");
    assert_eq!(event["reason"], "OwnerRefInvalidNamespace");
    assert_eq!(
        event["message"],
        "ownerRef [v1/ConfigMap, namespace: n, name: o, uid: u1] does not exist in namespace \"n\""
    );
    assert_eq!(event["involvedObject"]["kind"], "Deployment");
    assert_eq!(event["metadata"]["namespace"], "n");
}

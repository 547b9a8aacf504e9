use std::time::SystemTime;

use serde_json::{Value, json};

use crate::authn::User;
use crate::authz::rbac::Rules;
use crate::authz::{Attributes, Authorizer, Decision};

use super::access::{AccessReview, Subject};
use super::{ReviewError, self_subject, self_subject_rules};

fn evaluate(
    authorizer: &dyn Authorizer,
    subject: Subject<'_>,
    review: &Value,
) -> Result<Value, ReviewError> {
    let access = AccessReview::new(review, subject)?;
    let fields = access.fields();
    let decision = authorizer.authorize(&access.attributes(&fields));
    Ok(access.with_verdict(decision.into()))
}

fn rules() -> Rules {
    let mut rules = Rules::new();
    let role = json!({"rules": [
        {"apiGroups": [""], "resources": ["pods", "pods/log"], "verbs": ["get"]},
        {"nonResourceURLs": ["/healthz"], "verbs": ["get"]},
    ]});
    rules.put("ClusterRole", "", "reader", &role);
    let binding = json!({
        "roleRef": {"kind": "ClusterRole", "name": "reader"},
        "subjects": [{"kind": "User", "name": "jane"}, {"kind": "Group", "name": "ops"}],
    });
    rules.put("ClusterRoleBinding", "", "readers", &binding);
    rules
}

fn jane() -> User {
    User {
        name: "jane".into(),
        ..User::default()
    }
}

const WHY: &str = "RBAC: allowed by ClusterRoleBinding \"readers\" of ClusterRole \"reader\" to";

#[test]
fn evaluates_subject_access_reviews() {
    let review = |spec: Value| {
        evaluate(
            &rules(),
            Subject::Named,
            &json!({"kind": "SubjectAccessReview", "spec": spec}),
        )
    };
    let pods = json!({"verb": "get", "resource": "pods", "subresource": "log", "namespace": "dev"});
    let response = review(json!({"user": "jane", "resourceAttributes": pods})).unwrap();
    assert_eq!(response["kind"], "SubjectAccessReview");
    assert_eq!(response["spec"]["user"], "jane");
    assert_eq!(
        response["status"],
        json!({"allowed": true, "reason": format!("{WHY} User \"jane\"")})
    );
    let response = review(
        json!({"groups": ["ops"], "nonResourceAttributes": {"verb": "get", "path": "/healthz"}}),
    );
    assert_eq!(
        response.unwrap()["status"],
        json!({"allowed": true, "reason": format!("{WHY} Group \"ops\"")})
    );
    let response = review(json!({"user": "joe", "resourceAttributes": pods})).unwrap();
    assert_eq!(response["status"], json!({"allowed": false}));
}

#[test]
fn validates_reviews() {
    let why = |review: Value| {
        evaluate(&rules(), Subject::Named, &review)
            .unwrap_err()
            .to_string()
    };
    assert_eq!(
        why(json!({"spec": {"user": "jane"}})),
        "spec: Invalid value: null: exactly one of nonResourceAttributes or resourceAttributes must be specified"
    );
    assert_eq!(
        why(json!({"spec": {"resourceAttributes": {}}})),
        "spec.user: Invalid value: \"\": at least one of user or group must be specified"
    );
    let both =
        json!({"user": "a", "resourceAttributes": {}, "nonResourceAttributes": {"path": "/"}});
    assert!(
        why(json!({"spec": both}))
            .starts_with("spec: Invalid value: {\"Path\":\"/\",\"Verb\":\"\"}: exactly one")
    );
    let named = json!({"metadata": {"name": "x"}, "spec": {"user": "a", "resourceAttributes": {}}});
    assert_eq!(
        why(named),
        "metadata: Invalid value: {\"name\":\"x\"}: must be empty"
    );
    let null = json!({"metadata": {"creationTimestamp": null, "managedFields": [{}]}, "spec": {"user": "a", "resourceAttributes": {}}});
    evaluate(&rules(), Subject::Named, &null).unwrap();
    assert!(evaluate(&rules(), Subject::Named, &json!(7)).is_err());
}

#[test]
fn evaluates_local_subject_access_reviews() {
    let review = |own: &str, requested: &str| {
        let spec = json!({"user": "jane", "resourceAttributes": {"verb": "get", "resource": "pods", "namespace": requested}});
        evaluate(
            &rules(),
            Subject::NamedIn("dev"),
            &json!({"metadata": {"namespace": own}, "spec": spec}),
        )
    };
    assert_eq!(review("dev", "dev").unwrap()["status"]["allowed"], true);
    let why = review("dev", "x").unwrap_err().to_string();
    assert_eq!(
        why,
        "spec.resourceAttributes.namespace: Invalid value: \"x\": must match metadata.namespace"
    );
    let why = review("x", "x").unwrap_err().to_string();
    assert_eq!(
        why,
        "spec.resourceAttributes.namespace must match namespace: dev"
    );
    let spec = json!({"user": "jane", "nonResourceAttributes": {"path": "/"}});
    let review = json!({"metadata": {"namespace": "dev"}, "spec": spec});
    let why = evaluate(&rules(), Subject::NamedIn("dev"), &review)
        .unwrap_err()
        .to_string();
    assert!(why.ends_with("disallowed on this kind of request"), "{why}");
}

#[test]
fn evaluates_self_subject_access_reviews() {
    let review = json!({"spec": {"resourceAttributes": {"verb": "get", "resource": "pods"}}});
    let response = evaluate(&rules(), Subject::Requester(&jane()), &review).unwrap();
    assert_eq!(response["status"]["allowed"], true);
    let response = evaluate(&rules(), Subject::Requester(&User::default()), &review).unwrap();
    assert_eq!(response["status"], json!({"allowed": false}));
}

/// Denies every request, with its attributes as the reason.
struct Denies;

impl Authorizer for Denies {
    fn authorize(&self, requested: &Attributes<'_>) -> Decision {
        Decision::Deny(format!("{} {:?}", requested.version, requested.fields))
    }
}

#[test]
fn ignores_invalid_selector_requirements() {
    let review = |selector: Value| {
        let attributes = json!({"verb": "list", "resource": "pods", "fieldSelector": selector});
        let review = json!({"spec": {"resourceAttributes": attributes}});
        evaluate(&Denies, Subject::Requester(&jane()), &review)
            .map(|review| review["status"].clone())
    };
    let status = review(json!({"rawSelector": "spec.nodeName=n1,a!=b"})).unwrap();
    assert_eq!(status["denied"], true);
    let shown = status["reason"].as_str().unwrap();
    assert!(
        shown.contains("FieldRequirement { field: \"spec.nodeName\", is_equal: true"),
        "{shown}"
    );
    assert!(
        shown.contains("field: \"a\", is_equal: false, value: \"b\""),
        "{shown}"
    );
    let status = review(json!({"rawSelector": "nonsense"})).unwrap();
    let ignored = "spec.resourceAttributes.fieldSelector ignored due to parse error";
    assert_eq!(status["evaluationError"], ignored);
    let requirements = json!([
        {"key": "a", "operator": "In", "values": ["b"]},
        {"key": "a", "operator": "Exists"},
    ]);
    let status = review(json!({"requirements": requirements})).unwrap();
    let partially = "spec.resourceAttributes.fieldSelector partially ignored due to parse error";
    assert_eq!(status["evaluationError"], partially);
    let both = review(json!({"rawSelector": "a=b", "requirements": requirements}));
    assert!(
        both.unwrap_err()
            .to_string()
            .contains("may not specified at the same time as requirements")
    );
}

#[test]
fn evaluates_self_subject_rules_reviews() {
    let review = json!({"spec": {"namespace": "dev"}});
    let response = self_subject_rules(&rules(), &jane(), &review).unwrap();
    assert_eq!(
        response["status"],
        json!({
            "resourceRules": [{"apiGroups": [""], "resources": ["pods", "pods/log"], "verbs": ["get"]}],
            "nonResourceRules": [{"nonResourceURLs": ["/healthz"], "verbs": ["get"]}],
            "incomplete": false,
        })
    );
    let why = self_subject_rules(&rules(), &jane(), &json!({}))
        .unwrap_err()
        .to_string();
    assert_eq!(why, "no namespace on request");
}

#[test]
fn evaluates_self_subject_reviews() {
    let mut user = jane();
    user.groups = vec!["ops".into()];
    user.extra.insert("k".into(), vec!["v".into()]);
    let response = self_subject(&user, SystemTime::UNIX_EPOCH);
    assert_eq!(
        response["metadata"]["creationTimestamp"],
        "1970-01-01T00:00:00Z"
    );
    let info = json!({"username": "jane", "groups": ["ops"], "extra": {"k": ["v"]}});
    assert_eq!(response["status"]["userInfo"], info);
}

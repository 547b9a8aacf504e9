//! The review kinds, TokenRequest and impersonation.

use http::Method;
use serde_json::{Value, json};

use super::{ACCESS_REVIEWS, RBAC, SELF_REVIEWS, TOKEN_REVIEWS};
use crate::support::{ApiServer, Client, Response, until};

#[tokio::test(flavor = "multi_thread")]
async fn reviews_and_impersonation() {
    let server = ApiServer::start(&[]).await;
    access_reviews(&server.client).await;
    token_requests(&server.client).await;
    constrained_impersonation(&server.client).await;
}

async fn access_reviews(admin: &Client) {
    let review =
        |attributes: Value| json!({"spec": {"user": "a", "resourceAttributes": attributes}});
    let local = "/apis/authorization.k8s.io/v1/namespaces/default/localsubjectaccessreviews";
    let reviewed = admin
        .post(local, &review(json!({"namespace": "default"})))
        .await
        .ok();
    assert_eq!(reviewed["metadata"]["namespace"], "default");
    assert_eq!(
        reviewed["metadata"]["managedFields"][0]["operation"],
        "Update"
    );
    let unreadable = review(json!({"labelSelector": {"rawSelector": "a b"}}));
    assert_eq!(
        admin.post(ACCESS_REVIEWS, &unreadable).await.ok()["status"]["evaluationError"],
        "spec.resourceAttributes.labelSelector ignored due to parse error"
    );
    let invalid =
        review(json!({"fieldSelector": {"requirements": [{"key": "a", "operator": "In"}]}}));
    assert_eq!(
        admin.post(ACCESS_REVIEWS, &invalid).await.message(),
        ".authorization.k8s.io \"\" is invalid: spec.resourceAttributes.fieldSelector.requirements[0].values: \
         Required value: must be specified when `operator` is 'In' or 'NotIn'"
    );
}

async fn token_requests(admin: &Client) {
    let accounts = "/api/v1/namespaces/default/serviceaccounts";
    admin
        .post(accounts, &json!({"metadata": {"name": "robot"}}))
        .await
        .ok();
    let path = format!("{accounts}/robot/token");
    assert_eq!(
        admin
            .post(&path, &json!({"metadata": {"namespace": "other"}}))
            .await
            .code,
        400
    );
    let issued = admin
        .post(&path, &json!({"spec": {"audiences": ["a", "b"]}}))
        .await
        .ok();
    assert_eq!(
        issued["metadata"]["managedFields"][0]["subresource"],
        "token"
    );
    let review =
        json!({"spec": {"token": issued["status"]["token"], "audiences": ["b", "c", "a"]}});
    assert_eq!(
        admin.post(TOKEN_REVIEWS, &review).await.ok()["status"]["audiences"],
        json!(["b", "a"])
    );
}

async fn constrained_impersonation(admin: &Client) {
    let rule = |resource: &str, verbs: &[&str]| json!({"apiGroups": ["authentication.k8s.io"], "resources": [resource], "verbs": verbs});
    let rules = [
        rule("users", &["impersonate:user-info"]),
        rule("groups", &["impersonate:user-info"]),
        rule("nodes", &["impersonate:arbitrary-node"]),
        rule(
            "selfsubjectreviews",
            &[
                "impersonate-on:user-info:create",
                "impersonate-on:arbitrary-node:create",
            ],
        ),
    ];
    let role = json!({"metadata": {"name": "deputy"}, "rules": rules});
    admin
        .post(&format!("{RBAC}/clusterroles"), &role)
        .await
        .ok();
    let binding = json!({
        "metadata": {"name": "deputy"},
        "roleRef": {"kind": "ClusterRole", "name": "deputy"},
        "subjects": [{"kind": "User", "name": "alice"}],
    });
    admin
        .post(&format!("{RBAC}/clusterrolebindings"), &binding)
        .await
        .ok();
    let send = async |path: &str, user: &str, groups: &[&str]| {
        let mut request = admin
            .with_token("alice")
            .request(Method::POST, path)
            .header("impersonate-user", user);
        for group in groups {
            request = request.header("impersonate-group", *group);
        }
        Response::of(request.json(&json!({}))).await
    };
    until("the role applies", async || {
        send(SELF_REVIEWS, "bob", &["ops"]).await.code == 201
    })
    .await;
    let node = send(SELF_REVIEWS, "system:node:n", &[]).await.ok();
    assert_eq!(
        node["status"]["userInfo"]["groups"],
        json!(["system:nodes", "system:authenticated"])
    );
    for (path, user, groups, part) in [
        (
            SELF_REVIEWS,
            "bob",
            &["system:masters"][..],
            "impersonating the system:masters group is not allowed",
        ),
        (
            TOKEN_REVIEWS,
            "bob",
            &[],
            r#"cannot impersonate-on:user-info:create resource "tokenreviews""#,
        ),
        (
            SELF_REVIEWS,
            "system:serviceaccount:a:b",
            &[],
            "cannot impersonate-on:serviceaccount:create",
        ),
        (
            SELF_REVIEWS,
            "system:node:n",
            &["ops"],
            r#"cannot impersonate resource "users""#,
        ),
    ] {
        let response = send(path, user, groups).await;
        assert!(
            response.code == 403 && response.message().contains(part),
            "{response:?}"
        );
    }
}

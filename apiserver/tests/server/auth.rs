//! Authentication and authorization.

mod authorizers;
mod oidc;
mod proxy;
mod reviews;
mod tokens;

use serde_json::{Value, json};

use crate::support::{Client, Environment, Mock, Response};

const SELF_REVIEWS: &str = "/apis/authentication.k8s.io/v1/selfsubjectreviews";
const TOKEN_REVIEWS: &str = "/apis/authentication.k8s.io/v1/tokenreviews";
const ACCESS_REVIEWS: &str = "/apis/authorization.k8s.io/v1/subjectaccessreviews";
const RBAC: &str = "/apis/rbac.authorization.k8s.io/v1";

async fn whoami(client: &Client, token: &str) -> Response {
    client
        .with_token(token)
        .post(SELF_REVIEWS, &json!({}))
        .await
}

/// The status of a TokenReview.
async fn review_token(client: &Client, token: &str) -> Value {
    let review = json!({"spec": {"token": token}});
    client.post(TOKEN_REVIEWS, &review).await.ok()["status"].take()
}

/// Writes the kubeconfig of a webhook that expects the token `hook`, and returns its path.
pub(crate) fn kubeconfig(environment: &Environment, mock: &Mock) -> String {
    let file = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "a",
        "clusters": [{"name": "a", "cluster": {"server": mock.url("/review"), "certificate-authority-data": mock.ca_bundle()}}],
        "users": [{"name": "a", "user": {"token": "hook"}}],
        "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
    });
    environment.write(&format!("{}.kubeconfig", mock.port), file.to_string())
}

/// Replaces a file atomically, so that a reload never sees half of it.
fn replace(environment: &Environment, name: &str, content: &Value) -> String {
    let path = environment.path(name);
    std::fs::rename(environment.write("next", content.to_string()), &path).unwrap();
    path.display().to_string()
}

#[track_caller]
fn assert_contains(text: &Value, part: &str) {
    assert!(
        text.as_str().unwrap_or_default().contains(part),
        "{text} lacks {part}"
    );
}

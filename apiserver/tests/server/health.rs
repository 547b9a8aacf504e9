//! The health endpoints.

use crate::support::ApiServer;

#[tokio::test(flavor = "multi_thread")]
async fn readiness_is_public_and_objects_are_not() {
    let server = ApiServer::start(&[]).await;
    let anonymous = server.client.anonymous();
    assert_eq!(anonymous.get("/readyz").await.text, "ok");
    assert_eq!(anonymous.get("/api/v1/secrets").await.code, 403);
    assert_eq!(server.client.get("/api/v1/secrets").await.code, 200);
}

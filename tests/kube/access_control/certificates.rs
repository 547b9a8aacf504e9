//! Invalid client certificates.

use std::time::{Duration, SystemTime};

use super::*;

#[test]
fn certificates_need_a_trusted_ca_client_usage_and_validity() {
    let fixture = Fixture::new();
    let path = "/api/v1/namespaces";
    let admins = ["system:masters"];
    let send_with = |identity| fixture.cluster.client(Some(&identity)).get(path);
    allowed(&send_with(fixture.clients.client("jane", &admins)));
    let other = Authority::new("clients");
    unauthorized(&send_with(other.client("jane", &admins)));
    let ago = |hours: u64| SystemTime::now() - Duration::from_secs(3600 * hours);
    let ahead = |hours: u64| SystemTime::now() + Duration::from_secs(3600 * hours);
    unauthorized(&send_with(fixture.clients.client_within(
        "jane",
        &admins,
        ago(2),
        ago(1),
    )));
    unauthorized(&send_with(fixture.clients.client_within(
        "jane",
        &admins,
        ahead(1),
        ahead(2),
    )));
    unauthorized(&send_with(fixture.clients.server("jane", &admins)));
    // The front-proxy CA authenticates proxies, not clients.
    unauthorized(&send_with(fixture.proxies.client("jane", &admins)));
    // An authenticated user still needs authorization.
    forbidden(
        &send_with(fixture.clients.client("jane", &["system:nobody"])),
        "namespaces is forbidden: User \"jane\" cannot list resource \"namespaces\" in API group \"\" at the cluster scope",
    );
    // As in Kubernetes, a valid token overrides an invalid certificate.
    fixture.admin.make(path, &named("work"));
    fixture
        .admin
        .make("/api/v1/namespaces/work/serviceaccounts", &named("robot"));
    let client = fixture.cluster.client(Some(&other.client("jane", &admins)));
    let reply = client.with_token(&fixture.token(&json!({}))).get("/api");
    allowed(&reply);
}

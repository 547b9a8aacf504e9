//! Front-proxy headers are trusted only with a front-proxy certificate.

use super::*;

#[test]
fn identity_headers_are_trusted_only_from_a_front_proxy() {
    let fixture = Fixture::new();
    let path = "/api/v1/namespaces";
    let as_admin = |client: Client| {
        client
            .with("X-Remote-User: jane")
            .with("X-Remote-Group: system:masters")
            .get(path)
    };
    let send_with = |identity| as_admin(fixture.cluster.client(Some(&identity)));
    allowed(&send_with(fixture.proxies.client("front", &[])));
    let refused = |user: &str| {
        format!(
            "namespaces is forbidden: User \"{user}\" cannot list resource \"namespaces\" in API group \"\" at the cluster scope"
        )
    };
    forbidden(
        &as_admin(fixture.cluster.client(None)),
        &refused("system:anonymous"),
    );
    // With an ordinary client certificate the headers are ignored.
    forbidden(
        &send_with(fixture.clients.client("front", &[])),
        &refused("front"),
    );
    forbidden(
        &send_with(fixture.clients.client("joe", &[])),
        &refused("joe"),
    );
    unauthorized(&send_with(fixture.proxies.client("back", &[])));
    unauthorized(&send_with(Authority::new("proxies").client("front", &[])));
    // A proxy that sends no user has no identity of its own.
    let front = fixture.proxies.client("front", &["system:masters"]);
    unauthorized(&fixture.cluster.client(Some(&front)).get(path));
    // The named user has only their own permissions.
    let joe = fixture
        .cluster
        .client(Some(&front))
        .with("X-Remote-User: joe");
    forbidden(&joe.get(path), &refused("joe"));
}

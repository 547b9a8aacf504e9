//! Anonymous clients can read health and version, but no objects.

use super::*;

#[test]
fn anonymous_clients_see_only_health_and_version() {
    let fixture = Fixture::with_work();
    let anonymous = fixture.cluster.client(None);
    for path in ["/healthz", "/livez", "/readyz", "/version", "/version/"] {
        allowed(&anonymous.get(path));
    }
    for path in [
        "/",
        "/api",
        "/apis",
        "/api/v1",
        "/apis/apps/v1",
        "/openapi/v2",
        "/openapi/v3",
        "/metrics",
        "/logs",
        "/debug/pprof/",
        "/.well-known/openid-configuration",
        "/openid/v1/jwks",
    ] {
        let why = format!("forbidden: User \"system:anonymous\" cannot get path \"{path}\"");
        let reply = anonymous.get(path);
        forbidden(&reply, &why);
        assert_eq!(reply.value()["details"], json!({}));
    }
    let user = "User \"system:anonymous\" cannot";
    let reply = anonymous.get("/api/v1/namespaces");
    let received: Value = serde_json::from_str(
        r#"{"kind":"Status","apiVersion":"v1","metadata":{},"status":"Failure","message":"namespaces is forbidden: User \"system:anonymous\" cannot list resource \"namespaces\" in API group \"\" at the cluster scope","reason":"Forbidden","details":{"kind":"namespaces"},"code":403}"#,
    )
    .unwrap();
    assert_eq!(reply.value(), received);
    assert_eq!(reply.header("content-type"), "application/json");
    forbidden(
        &anonymous.get("/api/v1/namespaces/work/secrets/own"),
        &format!(
            "secrets \"own\" is forbidden: {user} get resource \"secrets\" in API group \"\" in the namespace \"work\""
        ),
    );
    // Missing and existing objects are indistinguishable.
    forbidden(
        &anonymous.get("/api/v1/namespaces/work/secrets/none"),
        &format!(
            "secrets \"none\" is forbidden: {user} get resource \"secrets\" in API group \"\" in the namespace \"work\""
        ),
    );
    forbidden(
        &anonymous.get("/apis/none.example/v1/things"),
        &format!(
            "things.none.example is forbidden: {user} list resource \"things\" in API group \"none.example\" at the cluster scope"
        ),
    );
    forbidden(
        &anonymous.get("/api/v1/pods?watch=true"),
        &format!(
            "pods is forbidden: {user} watch resource \"pods\" in API group \"\" at the cluster scope"
        ),
    );
    let review = json!({"spec": {"nonResourceAttributes": {"path": "/", "verb": "get"}}});
    forbidden(
        &anonymous.json(
            "POST",
            "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews",
            &review,
        ),
        &format!(
            "selfsubjectaccessreviews.authorization.k8s.io is forbidden: {user} create resource \"selfsubjectaccessreviews\" in API group \"authorization.k8s.io\" at the cluster scope"
        ),
    );
    for (method, verb) in [
        ("POST", "create"),
        ("DELETE", "deletecollection"),
        ("PUT", "update"),
        ("PATCH", "patch"),
    ] {
        forbidden(
            &anonymous.json(method, "/api/v1/namespaces/work/configmaps", &named("x")),
            &format!(
                "configmaps is forbidden: {user} {verb} resource \"configmaps\" in API group \"\" in the namespace \"work\""
            ),
        );
    }
    // Legacy and non-canonical paths are authorized like any other.
    forbidden(
        &anonymous.get("/api/v1/watch/namespaces/work/secrets"),
        &format!(
            "secrets is forbidden: {user} watch resource \"secrets\" in API group \"\" in the namespace \"work\""
        ),
    );
    for path in [
        "//api/v1//namespaces/work/secrets/own",
        "/api/v1/namespaces/work/secrets/own/",
        "/api/v1/namespaces/work/%73ecrets/own",
        "/%61pi/v1/namespaces/work/secrets/own",
        "/healthz/../api/v1/namespaces/work/secrets/own",
        "/version/../api/v1/secrets",
        "/api/v1/./secrets",
        "/healthz/%2e%2e/api/v1/secrets",
    ] {
        let reply = anonymous.get(path);
        assert!(
            matches!(reply.code, 301 | 403),
            "{path}: {} {}",
            reply.code,
            reply.text()
        );
    }
}

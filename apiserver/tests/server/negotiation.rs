//! Content negotiation, deprecation warnings and continue tokens, where `tests/apidiff` does not reach.

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use http::Method;
use serde_json::json;

use crate::support::{ApiServer, Client, Response};

#[tokio::test(flavor = "multi_thread")]
async fn responses_take_the_form_that_kubernetes_gives_them() {
    let server = ApiServer::start(&[]).await;
    a_review_has_no_table(&server.client).await;
    deprecated_versions_warn(&server.client).await;
    continue_keys_may_start_with_a_slash(&server.client).await;
    discovery_has_a_protobuf_form(&server.client).await;
}

async fn a_review_has_no_table(client: &Client) {
    let review = json!({"spec": {"nonResourceAttributes": {"path": "/", "verb": "get"}}});
    let request = client
        .request(
            Method::POST,
            "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews",
        )
        .header("accept", "application/json;as=Table;v=v1;g=meta.k8s.io");
    assert_eq!(Response::of(request.json(&review)).await.code, 406);
}

async fn deprecated_versions_warn(client: &Client) {
    let version = |name: &str, is_deprecated: bool| {
        json!({"name": name, "served": true, "storage": name == "v1", "deprecated": is_deprecated,
               "schema": {"openAPIV3Schema": {"type": "object"}}})
    };
    let mut versions = [
        ("v1", false),
        ("v1alpha1", true),
        ("v1beta1", true),
        ("v2", false),
        ("v3", true),
    ]
    .map(|(name, is)| version(name, is));
    versions[1]["deprecationWarning"] = "gone soon".into();
    client.create_crd(&json!({"metadata": {"name": "keels.boats.test"}, "spec": {
        "group": "boats.test", "scope": "Cluster", "names": {"plural": "keels", "kind": "Keel"}, "versions": versions,
    }})).await;
    for (version, expected) in [
        ("v1", &[][..]),
        ("v1alpha1", &["gone soon"]),
        (
            "v1beta1",
            &["boats.test/v1beta1 Keel is deprecated; use boats.test/v2 Keel"],
        ),
        ("v3", &["boats.test/v3 Keel is deprecated"]),
    ] {
        let response = client
            .get(&format!("/apis/boats.test/{version}/keels"))
            .await;
        assert_eq!(response.warnings(), expected);
    }
}

async fn continue_keys_may_start_with_a_slash(client: &Client) {
    let path = "/api/v1/namespaces/default/configmaps";
    for name in ["a", "b"] {
        client
            .post(path, &json!({"metadata": {"name": name}}))
            .await
            .ok();
    }
    for (start, code) in [("a\0", 200), ("/a\0", 200), ("../a", 400)] {
        let token = json!({"v": "meta.k8s.io/v1", "rv": -1, "start": start});
        let token = BASE64_URL_SAFE_NO_PAD.encode(token.to_string());
        let page = client
            .get(&format!("{path}?limit=1&continue={token}"))
            .await;
        assert_eq!(page.code, code, "{}", page.text);
        assert_eq!(
            page.json["items"][0]["metadata"]["name"] == "b",
            code == 200
        );
    }
}

async fn discovery_has_a_protobuf_form(client: &Client) {
    let get = async |path: &str| {
        let request = client
            .request(Method::GET, path)
            .header("accept", "application/vnd.kubernetes.protobuf");
        request.send().await.unwrap().bytes().await.unwrap()
    };
    let group = b"k8s\0\n\x0e\n\x02v1\x12\x08APIGroup\x12$\n\x04apps\x12\r\n\x07apps/v1\x12\x02v1\x1a\r\n\x07apps/v1\x12\x02v1\x1a\0\"\0";
    assert_eq!(get("/apis/apps").await, &group[..]);
    let binding =
        b"\x12.\n\x08bindings\x10\x01\x1a\x07Binding\"\x08\n\x06create2\x07bindingB\0J\0R\0";
    assert!(
        get("/api/v1")
            .await
            .windows(binding.len())
            .any(|bytes| bytes == binding)
    );
}

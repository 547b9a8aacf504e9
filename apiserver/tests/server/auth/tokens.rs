//! Bootstrap tokens, legacy service account tokens, and the token webhook.

use std::sync::Arc;

use bytes::Bytes;
use credentials::{SigningKey, legacy};
use parking_lot::Mutex;
use serde_json::{Value, json};

use super::{TOKEN_REVIEWS, assert_contains, kubeconfig, review_token, whoami};
use crate::support::{ApiServer, Environment, Mock, is_real, until};

#[tokio::test(flavor = "multi_thread")]
async fn tokens_in_secrets_authenticate() {
    let server = ApiServer::start(&["--enable-bootstrap-token-auth"]).await;
    bootstrap_tokens(&server).await;
    legacy_tokens(&server).await;
}

async fn bootstrap_tokens(server: &ApiServer) {
    let (admin, secrets) = (&server.client, "/api/v1/namespaces/kube-system/secrets");
    let create = async |id: &str, key: &str, value: &str| {
        let data = json!({
            "token-id": id, "token-secret": "0123456789abcdef", "usage-bootstrap-authentication": "true", key: value,
        });
        let metadata = json!({"name": format!("bootstrap-token-{id}")});
        let secret = json!({"metadata": metadata, "type": "bootstrap.kubernetes.io/token", "stringData": data});
        admin.post(secrets, &secret).await.ok();
        format!("{id}.0123456789abcdef")
    };
    let expired = create("aaaaaa", "expiration", "2020-01-01T00:00:00Z").await;
    let master = create("bbbbbb", "auth-extra-groups", "system:masters").await;
    let good = create("cccccc", "auth-extra-groups", "system:bootstrappers:nodes").await;
    until("the token works", async || {
        whoami(admin, &good).await.code == 201
    })
    .await;
    let groups = [
        "system:bootstrappers",
        "system:bootstrappers:nodes",
        "system:authenticated",
    ];
    assert_eq!(
        review_token(admin, &good).await["user"],
        json!({"username": "system:bootstrap:cccccc", "groups": groups})
    );
    for token in [
        &expired,
        &master,
        "cccccc.0123456789abcdee",
        "dddddd.0123456789abcdef",
    ] {
        assert_eq!(whoami(admin, token).await.code, 401, "{token}");
    }
}

async fn legacy_tokens(server: &ApiServer) {
    let (admin, namespace) = (&server.client, "/api/v1/namespaces/default");
    let account = json!({"metadata": {"name": "robot"}, "secrets": [{"name": "generated"}]});
    let account = admin
        .post(&format!("{namespace}/serviceaccounts"), &account)
        .await
        .ok();
    let uid = account["metadata"]["uid"].as_str().unwrap();
    let key = std::fs::read_to_string(&server.environment.pki.service_account.private).unwrap();
    let key = SigningKey::parse(&key).unwrap();
    let sign = |secret: &str| {
        let claims = legacy::Claims {
            namespace: "default",
            secret,
            account: "robot",
            uid,
        };
        key.sign(&claims.to_value()).unwrap()
    };
    let create = async |name: &str, labels: Value| {
        let token = sign(name);
        let secret =
            json!({"metadata": {"name": name, "labels": labels}, "stringData": {"token": token}});
        admin
            .post(&format!("{namespace}/secrets"), &secret)
            .await
            .ok();
        token
    };
    let (manual, generated) = (
        create("manual", json!({})).await,
        create("generated", json!({})).await,
    );
    let marked = create(
        "marked",
        json!({"kubernetes.io/legacy-token-invalid-since": "2020-01-01"}),
    )
    .await;

    let response = whoami(admin, &manual).await;
    assert_eq!(response.warnings(), [""; 0]);
    let user = &response.ok()["status"]["userInfo"];
    assert_eq!(
        (&user["username"], &user["uid"]),
        (&json!("system:serviceaccount:default:robot"), &json!(uid))
    );
    assert!(
        whoami(admin, &generated).await.warnings()[0]
            .starts_with("Use tokens from the TokenRequest API")
    );
    until("the Secret is labelled", async || {
        let secret = admin.get(&format!("{namespace}/secrets/manual")).await.ok();
        secret["metadata"]["labels"]["kubernetes.io/legacy-token-last-used"].is_string()
    })
    .await;

    let forged = format!(
        "{}.{}",
        manual.rsplit_once('.').unwrap().0,
        generated.rsplit_once('.').unwrap().1
    );
    for (token, error) in [
        (marked, "has been marked invalid"),
        (
            sign("missing"),
            "[invalid bearer token, Token has been invalidated]",
        ),
        // ECDSA signatures are randomized, so this is another token with the same claims.
        (sign("manual"), "Token does not match server's copy"),
        (forged, "error in cryptographic primitive"),
    ] {
        assert_contains(&review_token(admin, &token).await["error"], error);
        assert_eq!(whoami(admin, &token).await.code, 401);
    }
    let review = json!({"spec": {"token": manual, "audiences": ["vault"]}});
    let review = admin.post(TOKEN_REVIEWS, &review).await.ok();
    assert_contains(
        &review["status"]["error"],
        r#"is invalid for the target audiences ["vault"]"#,
    );
    // Kubernetes caches a success for ten seconds.
    admin
        .delete(&format!("{namespace}/serviceaccounts/robot"))
        .await
        .ok();
    until("the token is revoked", async || {
        whoami(admin, &manual).await.code == 401
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_token_webhook_authenticates_and_fails_closed() {
    let seen: Arc<Mutex<Vec<Value>>> = Arc::default();
    let calls = |token: &str| {
        seen.lock()
            .iter()
            .filter(|review| review["spec"]["token"] == token)
            .count()
    };
    let log = seen.clone();
    let mock = Mock::start(&[], move |request| {
        assert_eq!(request.headers()["authorization"], "Bearer hook");
        let mut review: Value = serde_json::from_slice(request.body()).unwrap();
        let is_repeated = log.lock().contains(&review);
        log.lock().push(review.clone());
        let token = review["spec"]["token"].as_str().unwrap().to_owned();
        let user =
            json!({"username": "carol", "uid": "9", "groups": ["ops"], "extra": {"site": ["a"]}});
        review["status"] = match token.as_str() {
            "unknown" => json!({"authenticated": false}),
            "locked" => json!({"error": "account is locked"}),
            "foreign" => json!({"authenticated": true, "user": user, "audiences": ["vault"]}),
            _ => json!({"authenticated": true, "user": user}),
        };
        let (code, body) = match token.as_str() {
            "flaky" if !is_repeated => (500, Bytes::new()),
            "garbage" => (200, Bytes::from("<html>")),
            "huge" => (200, Bytes::from(review.to_string() + &" ".repeat(2 << 20))),
            _ => (200, Bytes::from(review.to_string())),
        };
        std::future::ready(apiserver::response::bytes(code, "application/json", body))
    })
    .await;
    let environment = Environment::new();
    let flag = format!(
        "--authentication-token-webhook-config-file={}",
        kubeconfig(&environment, &mock)
    );
    // AlwaysAllow also turns anonymous requests off.
    let server = environment
        .start(&[&flag, "--authorization-mode=AlwaysAllow"])
        .await
        .unwrap();
    let admin = &server.client;
    for path in ["/api/v1/secrets", "/readyz"] {
        assert_eq!(admin.anonymous().get(path).await.code, 401);
    }

    let carol = json!({"username": "carol", "uid": "9", "groups": ["ops", "system:authenticated"], "extra": {"site": ["a"]}});
    assert_eq!(
        whoami(admin, "good").await.ok()["status"]["userInfo"],
        carol
    );
    assert_eq!(review_token(admin, "good").await["user"], carol);
    let sent = seen.lock()[0].clone();
    assert_eq!(sent["apiVersion"], "authentication.k8s.io/v1beta1");
    assert_eq!(
        sent["spec"],
        json!({"token": "good", "audiences": ["https://kubernetes.default.svc"]})
    );
    assert_eq!(whoami(admin, "flaky").await.code, 201);
    for token in ["unknown", "unknown", "locked", "foreign", "garbage"] {
        assert_eq!(whoami(admin, token).await.code, 401, "{token}");
    }
    assert_eq!(
        review_token(admin, "locked").await["error"],
        "[invalid bearer token, account is locked]"
    );
    assert_eq!(
        ["good", "flaky", "unknown", "locked", "admin"].map(calls),
        [1, 2, 1, 2, 0]
    );
    // Kubernetes reads a response of any size.
    assert_eq!(
        whoami(admin, "huge").await.code,
        if is_real() { 201 } else { 401 }
    );

    // `Z29vZA` is `good`, and `bG9ja2Vk` is `locked`.
    for (encoded, code) in [("Z29vZA", 200), ("bG9ja2Vk", 401)] {
        let request = admin.anonymous().request(http::Method::GET, "/version");
        let request = request
            .header("connection", "Upgrade")
            .header("upgrade", "websocket");
        let protocols =
            format!("base64url.bearer.authorization.k8s.io.{encoded}, base64.binary.k8s.io");
        let response = request
            .header("sec-websocket-protocol", protocols)
            .send()
            .await
            .unwrap();
        assert_eq!(response.status(), code);
    }
}

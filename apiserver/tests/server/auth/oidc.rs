//! OIDC: the flags and `--authentication-config`.

use std::sync::Arc;

use credentials::SigningKey;
use parking_lot::Mutex;
use serde_json::{Value, json};

use super::{assert_contains, replace, review_token, whoami};
use crate::support::{Environment, Mock, until};

/// Serves an issuer below any path, with one key that can be rotated.
struct Issuer {
    mock: Mock,
    key: Arc<Mutex<SigningKey>>,
}

fn new_key() -> SigningKey {
    SigningKey::parse(&rcgen::KeyPair::generate().unwrap().serialize_pem()).unwrap()
}

impl Issuer {
    async fn start() -> Self {
        let (key, base) = (
            Arc::new(Mutex::new(new_key())),
            Arc::new(Mutex::new(String::new())),
        );
        let (current, url) = (key.clone(), base.clone());
        let mock = Mock::json(move |path, _| {
            let url = url.lock().clone();
            match path.strip_suffix("/.well-known/openid-configuration") {
                Some("/broken") => json!("down"),
                Some(path) => {
                    json!({"issuer": format!("{url}{path}"), "jwks_uri": format!("{url}/keys")})
                }
                None => json!({"keys": [current.lock().public().to_jwk()]}),
            }
        })
        .await;
        *base.lock() = mock.url("");
        Self { mock, key }
    }

    /// Signs a valid token of the issuer at `path`, with these claims added or replaced.
    fn token(&self, path: &str, changes: Value) -> String {
        let expiry = jiff::Timestamp::now().as_second() + 3600;
        let mut claims = json!({"iss": self.mock.url(path), "aud": "kube", "sub": "dana", "exp": expiry, "tier": "gold"});
        claims
            .as_object_mut()
            .unwrap()
            .extend(changes.as_object().unwrap().clone());
        self.key.lock().sign(&claims).unwrap()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn flags_configure_an_issuer_whose_keys_rotate() {
    let (issuer, environment) = (Issuer::start().await, Environment::new());
    let url = issuer.mock.url("/a");
    let flags = [
        &format!("--oidc-issuer-url={url}"),
        &format!(
            "--oidc-ca-file={}",
            environment.write("oidc.crt", &issuer.mock.ca_pem)
        ),
        "--oidc-client-id=kube",
        "--oidc-groups-claim=teams",
        "--oidc-groups-prefix=oidc:",
        "--oidc-required-claim=tier=gold",
        "--oidc-signing-algs=ES256",
    ];
    let server = environment.start(&flags).await.unwrap();
    let admin = &server.client;
    let good = issuer.token("/a", json!({"teams": ["x"], "jti": "7"}));
    until("the token works", async || {
        whoami(admin, &good).await.code == 201
    })
    .await;
    let user = json!({
        "username": format!("{url}#dana"),
        "groups": ["oidc:x", "system:authenticated"],
        "extra": {"authentication.kubernetes.io/credential-id": ["JTI=7"]},
    });
    assert_eq!(review_token(admin, &good).await["user"], user);
    for (changes, error) in [
        (
            json!({"aud": ["b"]}),
            r#"oidc: verify token: oidc: expected audience "kube" got ["b"]"#,
        ),
        (json!({"exp": 1}), "oidc: token is expired"),
        (
            json!({"nbf": 9_000_000_000_i64}),
            "before the nbf (not before) time",
        ),
        (
            json!({"tier": "tin"}),
            "oidc: required claim tier value does not match. Got = tin, want = gold",
        ),
        (json!({"teams": 1}), r#"oidc: parse groups claim "teams""#),
        (
            json!({"iss": "https://other.example"}),
            "invalid bearer token",
        ),
    ] {
        let token = issuer.token("/a", changes);
        assert_contains(&review_token(admin, &token).await["error"], error);
        assert_eq!(whoami(admin, &token).await.code, 401);
    }
    let old = issuer.token("/a", json!({}));
    *issuer.key.lock() = new_key();
    let new = issuer.token("/a", json!({}));
    until("the new key works", async || {
        whoami(admin, &new).await.code == 201
    })
    .await;
    assert_contains(
        &review_token(admin, &old).await["error"],
        "failed to verify id token signature",
    );
    // The keys outlast the issuer.
    let last = issuer.token("/a", json!({"sub": "erin"}));
    drop(issuer);
    assert_eq!(whoami(admin, &last).await.code, 201);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_file_maps_claims_with_cel_and_is_reloaded() {
    let (issuer, environment) = (Issuer::start().await, Environment::new());
    let authenticator = |path: &str| {
        json!({
            "issuer": {
                "url": issuer.mock.url(path), "certificateAuthority": issuer.mock.ca_pem,
                "audiences": ["kube", "cli"], "audienceMatchPolicy": "MatchAny",
            },
            "claimValidationRules": [{"expression": "claims.tier == 'gold' && type(claims.exp) == double", "message": "gold only"}],
            "claimMappings": {
                "username": {"expression": "claims.sub"},
                "groups": {"expression": "claims.?roles.orValue('').split(',').map(role, role)"},
                "uid": {"claim": "tier"},
                "extra": [{"key": "example.com/site", "valueExpression": "claims.?site.orValue([])"}],
            },
            "userValidationRules": [{"expression": "!user.username.startsWith('system:')", "message": "reserved"}],
        })
    };
    let write = |paths: [&str; 2]| {
        let file = json!({
            "apiVersion": "apiserver.config.k8s.io/v1", "kind": "AuthenticationConfiguration",
            "jwt": paths.map(authenticator),
            "anonymous": {"enabled": true, "conditions": [{"path": "/livez"}]},
        });
        replace(&environment, "authentication.json", &file)
    };
    let flag = format!("--authentication-config={}", write(["/a", "/broken"]));
    let server = environment.start(&[&flag]).await.unwrap();
    let admin = &server.client;
    assert_eq!(admin.anonymous().get("/livez").await.code, 200);
    assert_eq!(admin.anonymous().get("/readyz").await.code, 401);

    let good = issuer.token(
        "/a",
        json!({"aud": "cli", "roles": "x,,y", "site": "north"}),
    );
    until("the token works", async || {
        whoami(admin, &good).await.code == 201
    })
    .await;
    let user = json!({
        "username": "dana", "uid": "gold", "groups": ["x", "y", "system:authenticated"],
        "extra": {"example.com/site": ["north"]},
    });
    assert_eq!(review_token(admin, &good).await["user"], user);
    for (path, changes, error) in [
        (
            "/a",
            json!({"aud": "b"}),
            r#"expected audience in ["cli" "kube"] got ["b"]"#,
        ),
        ("/a", json!({"tier": "tin"}), "double' failed: gold only"),
        (
            "/a",
            json!({"sub": "system:admin"}),
            "error evaluating user info validation rule",
        ),
        (
            "/a",
            json!({"sub": ""}),
            "oidc: empty username via CEL expression is not allowed",
        ),
        (
            "/a",
            json!({"site": 1}),
            "expression must return a string or a list of strings",
        ),
        ("/broken", json!({}), "oidc: authenticator not initialized"),
    ] {
        assert_contains(
            &review_token(admin, &issuer.token(path, changes)).await["error"],
            error,
        );
    }

    write(["/b", "/c"]);
    let added = issuer.token("/c", json!({}));
    until("the file is reloaded", async || {
        whoami(admin, &added).await.code == 201
    })
    .await;
    assert_eq!(
        whoami(admin, &issuer.token("/a", json!({}))).await.code,
        401
    );
}

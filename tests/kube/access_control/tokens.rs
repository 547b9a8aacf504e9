//! Invalid tokens.

use harness::wait_until;

use super::*;
use crate::identities::{claims, header, key, seconds, signed, signed_by_secret, unsigned};

const OWN: &str = "/api/v1/namespaces/work/configmaps/own";

fn reader(fixture: &Fixture) -> Client {
    fixture.robot(&json!([{"apiGroups": [""], "resources": ["configmaps"], "verbs": ["get"]}]))
}

#[test]
fn tokens_need_the_right_signature_issuer_audience_and_validity() {
    let fixture = Fixture::with_work();
    allowed(&reader(&fixture).get(OWN));
    let good = fixture.token(&json!({}));
    let (claims, id) = (claims(&good), header(&good)["kid"].clone());
    let account = &fixture.cluster.certificates().service_account;
    let own = |claims: &Value| signed(claims, &account.private_pem, &id);
    let with = |key: &str, value: Value| {
        let mut changed = claims.clone();
        changed[key] = value;
        changed
    };
    // Control: a token signed here with the server's key is valid, so the cases below fail for the intended reason.
    let anonymous = fixture.cluster.client(None);
    allowed(&anonymous.with_token(&own(&claims)).get(OWN));
    let mut broken = good.clone().into_bytes();
    let last = broken.len() - 10;
    broken[last] = if broken[last] == b'A' { b'B' } else { b'A' };
    let (begin, signature) = good.rsplit_once('.').unwrap();
    let (head, _) = begin.split_once('.').unwrap();
    let other = own(&with("aud", json!(["elsewhere"])));
    let (_, other_claims) = other.split_once('.').unwrap();
    let (other_claims, _) = other_claims.split_once('.').unwrap();
    let mut account_gone = claims.clone();
    account_gone["kubernetes.io"]["serviceaccount"]["uid"] = "another".into();
    let mut account_other = claims.clone();
    account_other["sub"] = "system:serviceaccount:kube-system:robot".into();
    account_other["kubernetes.io"]["namespace"] = "kube-system".into();
    let tokens = [
        ("expired", own(&with("exp", seconds(-61).into()))),
        ("not yet valid", own(&with("nbf", seconds(120).into()))),
        (
            "for another audience",
            fixture.token(&json!({"audiences": ["elsewhere"]})),
        ),
        (
            "of another issuer",
            own(&with("iss", "https://example.com".into())),
        ),
        ("of a deleted account", own(&account_gone)),
        ("of an unknown account", own(&account_other)),
        ("by another key", signed(&claims, &key(), &id)),
        (
            "by another key without a key ID",
            signed(&claims, &key(), &Value::Null),
        ),
        ("unsigned", unsigned(&claims, "none", &id)),
        (
            "unsigned, in capitals",
            unsigned(&claims, "None", &Value::Null),
        ),
        (
            "unsigned, with a signing algorithm",
            unsigned(&claims, "ES256", &id),
        ),
        (
            "by the public key as a secret",
            signed_by_secret(&claims, account.public_pem.as_bytes(), &id),
        ),
        (
            "by the public key as a secret without a key ID",
            signed_by_secret(&claims, account.public_pem.as_bytes(), &Value::Null),
        ),
        ("with a flipped bit", String::from_utf8(broken).unwrap()),
        (
            "with other claims",
            format!("{head}.{other_claims}.{signature}"),
        ),
        ("without a signature", format!("{begin}.")),
        ("in two parts", begin.to_owned()),
        ("nonsense", "nonsense".to_owned()),
        ("dots", "..".to_owned()),
        ("long", "x".repeat(60_000)),
    ];
    for (what, token) in tokens {
        let reply = anonymous.with_token(&token).get(OWN);
        assert_eq!(reply.code, 401, "{what}: {}", reply.text());
        unauthorized(&reply);
        // An invalid token is rejected even on public paths.
        unauthorized(&anonymous.with_token(&token).get("/healthz"));
    }
    unauthorized(&anonymous.with("Authorization: Bearer \u{fc}").get(OWN));
    // Without a bearer token the request is anonymous, not unauthorized.
    for header in [
        "Authorization: Basic YTpi",
        "Authorization: Bearer",
        "Authorization: Bearer  ",
    ] {
        assert_eq!(anonymous.with(header).get(OWN).code, 403, "{header}");
    }
}

#[test]
fn bound_tokens_expire_with_their_object() {
    let fixture = Fixture::with_work();
    let _ = reader(&fixture);
    let anonymous = fixture.cluster.client(None);
    let admin = &fixture.admin;
    let pod = json!({
        "metadata": {"name": "one"},
        "spec": {
            "serviceAccountName": "robot",
            "automountServiceAccountToken": false,
            "containers": [{"name": "c", "image": "i"}],
        },
    });
    let pod = admin.make("/api/v1/namespaces/work/pods", &pod);
    let secret = admin.make("/api/v1/namespaces/work/secrets", &named("one"));
    let bound = |kind: &str, object: &Value| {
        let metadata = &object["metadata"];
        anonymous.with_token(&fixture.token(&json!({"boundObjectRef": {
            "apiVersion": "v1", "kind": kind, "name": metadata["name"], "uid": metadata["uid"],
        }})))
    };
    let (of_pod, of_secret) = (bound("Pod", &pod), bound("Secret", &secret));
    allowed(&of_pod.get(OWN));
    allowed(&of_secret.get(OWN));
    let now = json!({"gracePeriodSeconds": 0});
    // As in Kubernetes, authentication reads from a cache that lags the store briefly.
    let ends = |client: &Client| {
        wait_until(|| client.get(OWN).code == 401);
        unauthorized(&client.get(OWN));
    };
    allowed(&admin.json("DELETE", "/api/v1/namespaces/work/pods/one", &now));
    ends(&of_pod);
    allowed(&admin.json("DELETE", "/api/v1/namespaces/work/secrets/one", &now));
    ends(&of_secret);
    // A recreated object has another UID.
    admin.make("/api/v1/namespaces/work/secrets", &named("one"));
    unauthorized(&of_secret.get(OWN));
    let free = anonymous.with_token(&fixture.token(&json!({})));
    allowed(&free.get(OWN));
    let path = "/api/v1/namespaces/work/serviceaccounts";
    allowed(&admin.json("DELETE", &format!("{path}/robot"), &now));
    ends(&free);
    admin.make(path, &named("robot"));
    unauthorized(&free.get(OWN));
    allowed(&anonymous.with_token(&fixture.token(&json!({}))).get(OWN));
}

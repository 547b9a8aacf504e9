//! OIDC discovery of the service account issuer.

use serde_json::Value;

use crate::cluster::{Cluster, Options};
use crate::wire::Client;

const CONFIGURATION: &str = "/.well-known/openid-configuration";

fn get_json(client: &Client, path: &str, media: &str) -> Value {
    let reply = client.get(path);
    assert_eq!(reply.code, 200, "{path}: {}", reply.text());
    let header = |wanted: &str| reply.headers.iter().find(|(name, _)| name == wanted);
    assert_eq!(header("content-type").unwrap().1, media);
    assert_eq!(header("cache-control").unwrap().1, "public, max-age=3600");
    serde_json::from_slice(&reply.body).unwrap()
}

#[test]
fn the_issuer_publishes_its_keys() {
    let cluster = Cluster::start();
    let admin = cluster.admin();
    let received = get_json(&admin, CONFIGURATION, "application/json");
    assert_eq!(received["issuer"], "https://kubernetes.default.svc");
    let keys = format!("https://{}/openid/v1/jwks", cluster.address);
    assert_eq!(received["jwks_uri"], keys);
    let keys = get_json(&admin, "/openid/v1/jwks", "application/jwk-set+json");
    let only = &keys["keys"][0];
    assert_eq!(
        (&only["use"], &only["alg"]),
        (
            &"sig".into(),
            &received["id_token_signing_alg_values_supported"][0]
        )
    );
    assert_eq!(cluster.client(None).get(CONFIGURATION).code, 403);
}

#[test]
fn the_jwks_uri_is_configurable() {
    let uri = "https://example.com/keys";
    let options = Options {
        flags: vec![format!("--service-account-jwks-uri={uri}")],
        ..Options::default()
    };
    let cluster = Cluster::start_with(&options);
    let received = get_json(&cluster.admin(), CONFIGURATION, "application/json");
    assert_eq!(received["jwks_uri"], uri);
}

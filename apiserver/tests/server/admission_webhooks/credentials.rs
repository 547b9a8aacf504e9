//! How the API server authenticates to webhooks.

use std::sync::Arc;

use apiserver::serve::Peer;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};
use tokio::sync::Barrier;

use super::{CONFIG_MAPS, labelled, rule};
use crate::support::{Environment, Mock, until};

#[tokio::test(flavor = "multi_thread")]
async fn parallel_webhooks_get_the_credentials_of_their_hosts() {
    // Neither webhook responds before the other has been called.
    let both = Arc::new(Barrier::new(2));
    let mock = Mock::start(&["hooks.default.svc"], move |request| {
        let both = both.clone();
        async move {
            both.wait().await;
            let review: Value = serde_json::from_slice(request.body()).unwrap();
            let certificates = request.extensions().get::<Peer>().unwrap().certificates.len();
            let token = request.headers().get("authorization");
            let token = token.map_or("none", |value| value.to_str().unwrap());
            let warning = format!("{} {:?} {token} {certificates}", request.uri().path(), request.version());
            let response = json!({"uid": review["request"]["uid"], "allowed": true, "warnings": [warning]});
            let review = json!({"apiVersion": review["apiVersion"], "kind": review["kind"], "response": response});
            apiserver::response::bytes(200, "application/json", review.to_string())
        }
    })
    .await;
    let environment = Environment::new();
    let pair = &environment.pki.admin;
    let certificate = json!({
        "client-certificate-data": BASE64_STANDARD.encode(&pair.cert_pem),
        "client-key-data": BASE64_STANDARD.encode(&pair.key_pem),
    });
    let by_service = format!("*.default.svc:{}", mock.port);
    let users =
        json!([{"name": "*", "user": {"token": "any"}}, {"name": by_service, "user": certificate}]);
    let kubeconfig = json!({"apiVersion": "v1", "kind": "Config", "users": users});
    let version = "apiserver.config.k8s.io/v1";
    let plugin = json!({"apiVersion": version, "kind": "WebhookAdmissionConfiguration",
        "kubeConfigFile": environment.write("webhooks.kubeconfig", kubeconfig.to_string())});
    let config = json!({"apiVersion": version, "kind": "AdmissionConfiguration",
        "plugins": [{"name": "ValidatingAdmissionWebhook", "configuration": plugin}]});
    let flag = format!(
        "--admission-control-config-file={}",
        environment.write("admission.json", config.to_string())
    );
    let server = environment.start(&[&flag]).await.unwrap();

    let client = &server.client;
    let service = json!({"metadata": {"name": "hooks"}, "spec": {"type": "ExternalName", "externalName": "localhost"}});
    client
        .post("/api/v1/namespaces/default/services", &service)
        .await
        .ok();
    let hook = |name: &str, mut config: Value| {
        config["caBundle"] = mock.ca_bundle().into();
        json!({"name": name, "clientConfig": config, "rules": [rule("", "v1", "configmaps")],
            "objectSelector": {"matchLabels": {"hook": "a"}}, "sideEffects": "None", "admissionReviewVersions": ["v1"]})
    };
    let hooks = [
        hook("url.example.com", json!({"url": mock.url("/url")})),
        hook(
            "service.example.com",
            json!({"service": {"namespace": "default", "name": "hooks", "path": "/service", "port": mock.port}}),
        ),
    ];
    let path = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations";
    client
        .post(path, &json!({"metadata": {"name": "a"}, "webhooks": hooks}))
        .await
        .ok();
    let mut warnings = Vec::new();
    until("both webhooks are called", async || {
        warnings = client
            .post(&format!("{CONFIG_MAPS}?dryRun=All"), &labelled("a"))
            .await
            .warnings();
        warnings.len() == 2
    })
    .await;
    warnings.sort();
    assert_eq!(
        warnings,
        ["/service HTTP/1.1 none 1", "/url HTTP/2.0 Bearer any 0"]
    );
}

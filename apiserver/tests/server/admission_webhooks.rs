//! Admission webhooks. Each test has one server and one mock, whose paths select its behaviours.

mod credentials;
mod failures;
mod matching;
mod mutation;

use std::sync::Arc;

use apiserver::serve::Body;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::support::{ApiServer, Client, Mock, until};

const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";
const VALIDATING: &str = "ValidatingWebhookConfiguration";
const MUTATING: &str = "MutatingWebhookConfiguration";

/// A server, and a mock that records the reviews it gets.
struct Fixture {
    server: ApiServer,
    mock: Mock,
    calls: Arc<Mutex<Vec<(String, Value)>>>,
}

/// What the mock does with a review.
enum MockResponse {
    /// Returns a review whose response has these fields, besides `uid` and `allowed: true`.
    Response(Value),
    Raw(http::Response<Body>),
    Hang,
}

impl Fixture {
    /// `responder` gets the path without its slash, and the review's request.
    async fn start(flags: &[&str], responder: fn(&str, &Value) -> MockResponse) -> Self {
        let calls = Arc::new(Mutex::new(Vec::new()));
        let recorded = calls.clone();
        let mock = Mock::start(&["hooks.default.svc"], move |request| {
            let review: Value = serde_json::from_slice(request.body()).unwrap();
            let path = &request.uri().path()[1..];
            let responder = match path {
                "marker" => MockResponse::Response(json!({"warnings": [&review["request"]["name"]]})),
                _ => {
                    recorded.lock().push((path.to_owned(), review["request"].clone()));
                    responder(path, &review["request"])
                }
            };
            async move {
                match responder {
                    MockResponse::Response(fields) => {
                        let response = json!({"uid": review["request"]["uid"], "allowed": true});
                        let response = merged(response, fields);
                        let review = json!({"apiVersion": review["apiVersion"], "kind": "AdmissionReview", "response": response});
                        apiserver::response::bytes(200, "application/json", review.to_string())
                    }
                    MockResponse::Raw(response) => response,
                    MockResponse::Hang => std::future::pending().await,
                }
            }
        })
        .await;
        Self {
            server: ApiServer::start(flags).await,
            mock,
            calls,
        }
    }

    fn client(&self) -> &Client {
        &self.server.client
    }

    /// A webhook at a path of the mock, for all operations on ConfigMaps unless `fields` has other rules.
    fn hook(&self, path: &str, fields: Value) -> Value {
        let hook = json!({
            "name": format!("{path}.example.com"),
            "clientConfig": {"url": self.mock.url(&format!("/{path}")), "caBundle": self.mock.ca_bundle()},
            "rules": [rule("", "v1", "configmaps")],
            "sideEffects": "None",
            "admissionReviewVersions": ["v1"],
        });
        merged(hook, fields)
    }

    /// A webhook for the ConfigMaps that [`labelled`] makes of its path.
    fn selective(&self, path: &str, fields: Value) -> Value {
        let selector = json!({"objectSelector": {"matchLabels": {"hook": path}}});
        self.hook(path, merged(selector, fields))
    }

    /// Creates a configuration, and waits until its webhooks are called.
    async fn configure(&self, kind: &str, mut hooks: Vec<Value>) {
        let name = kind.to_lowercase();
        let rules = json!([rule("", "v1", "serviceaccounts")]);
        let selector = json!({"matchLabels": {"marker": name}});
        hooks.push(self.hook(
            "marker",
            json!({"rules": rules, "objectSelector": selector}),
        ));
        let configuration = json!({"metadata": {"name": "hooks"}, "webhooks": hooks});
        let path = format!("/apis/admissionregistration.k8s.io/v1/{name}s");
        let created = self.client().post(&path, &configuration).await;
        assert_eq!(
            (created.code, created.warnings()),
            (201, vec![]),
            "{}",
            created.text
        );
        let marker = json!({"metadata": {"name": "marker", "labels": {"marker": name}}});
        until("the webhooks are called", async || {
            let path = "/api/v1/namespaces/default/serviceaccounts?dryRun=All";
            self.client().post(path, &marker).await.warnings() == ["marker"]
        })
        .await;
        self.take();
    }

    /// Returns the paths and requests of the calls since the last time.
    fn take(&self) -> Vec<(String, Value)> {
        std::mem::take(&mut *self.calls.lock())
    }

    fn take_paths(&self) -> Vec<String> {
        self.take().into_iter().map(|(path, _)| path).collect()
    }

    /// Returns the request of the only call since the last time.
    #[track_caller]
    fn take_one(&self) -> Value {
        let mut calls = self.take();
        assert_eq!(calls.len(), 1, "{calls:#?}");
        calls.remove(0).1
    }
}

fn rule(group: &str, version: &str, resource: &str) -> Value {
    json!({"operations": ["*"], "apiGroups": [group], "apiVersions": [version], "resources": [resource]})
}

fn labelled(hook: &str) -> Value {
    json!({"metadata": {"name": hook, "labels": {"hook": hook}}})
}

fn patch(operations: &Value) -> MockResponse {
    let patch = BASE64_STANDARD.encode(operations.to_string());
    MockResponse::Response(json!({"patchType": "JSONPatch", "patch": patch}))
}

fn merged(mut object: Value, mut fields: Value) -> Value {
    let all = object.as_object_mut().unwrap();
    all.append(fields.as_object_mut().unwrap());
    object
}

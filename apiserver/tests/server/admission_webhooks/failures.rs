//! Denials, and webhooks that are down or misbehave.

use apiserver::chain::body;
use apiserver::response::bytes;
use bytes::Bytes;
use serde_json::{Value, json};

use super::{CONFIG_MAPS, Fixture, MUTATING, MockResponse, VALIDATING, labelled, patch, rule};
use crate::support::is_real;

fn responder(path: &str, request: &Value) -> MockResponse {
    let raw = |code, media, text: &str| MockResponse::Raw(bytes(code, media, text.to_owned()));
    let json = |text: &str| raw(200, "application/json", text);
    MockResponse::Response(match path {
        "silent" => json!({"allowed": false}),
        "reason" => json!({"allowed": false, "status": {"reason": "Forbidden", "code": 200}}),
        "deny" => json!({"allowed": false, "warnings": ["last time", "", "two\nlines"],
            "status": {"code": 404, "reason": "NotFound", "message": "no", "details": {"name": "x"}}}),
        "uid" => json!({"uid": "other"}),
        "untyped" => json!({"patch": "W10="}),
        "patchless" => json!({"patchType": "JSONPatch"}),
        "merge" => json!({"patchType": "MergePatch", "patch": "W3t9XQ=="}),
        "verbose" => {
            json!({"warnings": (0..100).map(|at| format!("{at:x<300}")).collect::<Vec<_>>()})
        }
        "undecodable" => return patch(&json!({})),
        "unfit" => return patch(&json!([{"op": "remove", "path": "/data/a"}])),
        "mistyped" => return patch(&json!([{"op": "add", "path": "/data", "value": {"a": 1}}])),
        "moved" => {
            return patch(
                &json!([{"op": "add", "path": "/metadata/namespace", "value": "kube-system"}]),
            );
        }
        "hang" | "hang-open" => return MockResponse::Hang,
        "empty" => return json(""),
        "word" => return json("garbage"),
        "broken" => return json("{garbage"),
        "absent" => return json("{}"),
        "kindless" | "beta" => {
            let uid = if path == "beta" {
                &Value::Null
            } else {
                &request["uid"]
            };
            return json(&json!({"response": {"uid": uid, "allowed": true}}).to_string());
        }
        "error" => return raw(500, "text/plain", "boom\n"),
        "missing" => return raw(404, "application/json", "{}"),
        "status" => {
            let status =
                r#"{"apiVersion":"v1","kind":"Status","status":"Failure","message":"busy"}"#;
            return raw(503, "application/json", status);
        }
        "huge" => {
            let pieces = std::iter::repeat_n(Bytes::from(vec![b' '; 1_000_000]), 100);
            return MockResponse::Raw(http::Response::new(body::stream(futures::stream::iter(
                pieces,
            ))));
        }
        _ => json!({}),
    })
}

/// A path of the mock, and the end of the message with which its failure rejects a request.
#[rustfmt::skip]
const CALL_FAILURES: &[(&str, &str)] = &[
    ("hang", "/hang?timeout=1s\": context deadline exceeded"),
    ("refused", "failed to call webhook: Post \"https://127.0.0.1:PORT/refused?timeout=30s\": dial tcp 127.0.0.1:PORT: connect: connection refused"),
    ("no-service", "failed to call webhook: Post \"https://none.default.svc:443/?timeout=30s\": service \"none\" not found"),
    ("untrusted", "tls: failed to verify certificate: x509: certificate signed by unknown authority"),
    ("bad-bundle", "could not get REST client: unable to load root certificates: unable to parse bytes as PEM block"),
    ("empty", "failed to call webhook: 0-length response with status code: 200 and content type: application/json"),
    ("word", r#"json: cannot unmarshal string into Go value of type struct { APIVersion string "json:\"apiVersion,omitempty\""; Kind string "json:\"kind,omitempty\"" }"#),
    ("broken", "failed to call webhook: couldn't get version/kind; json parse error: invalid character 'g' looking for beginning of object key string"),
    ("error", "failed to call webhook: an error on the server (\"boom\") has prevented the request from succeeding"),
    ("missing", "failed to call webhook: the server could not find the requested resource"),
    ("status", "failed to call webhook: busy"),
    ("absent", "received invalid webhook response: webhook response was absent"),
    ("uid", "\", got \"other\""),
    ("kindless", "received invalid webhook response: expected webhook response of admission.k8s.io/v1, Kind=AdmissionReview, got /, Kind="),
    ("untyped", "received invalid webhook response: webhook returned response.patch but not response.patchType"),
    ("patchless", "received invalid webhook response: webhook returned response.patchType but not response.patch"),
    ("merge", "unsupported patch type \"MergePatch\""),
    ("undecodable", "received undecodable patch in webhook response: json: cannot unmarshal object into Go value of type jsonpatch.Patch"),
    ("huge", "the response is larger than 5242880 bytes"),
];

/// A path of the mock, and the code and message with which a request is rejected whatever the failure policy.
#[rustfmt::skip]
const REJECTIONS: &[(&str, u16, &str)] = &[
    ("silent", 400, "admission webhook \"silent.example.com\" denied the request without explanation"),
    ("reason", 400, "admission webhook \"reason.example.com\" denied the request: Forbidden"),
    ("deny", 404, "admission webhook \"deny.example.com\" denied the request: no"),
    ("unfit", 500, "Internal error occurred: remove operation does not apply: doc is missing path: \"/data/a\": missing value"),
    ("mistyped", 500, "Internal error occurred: json: cannot unmarshal number into Go struct field ConfigMap.data of type string"),
    ("moved", 400, "the namespace of the provided object does not match the namespace sent on the request"),
];

#[tokio::test(flavor = "multi_thread")]
async fn each_failure_has_its_message_and_only_failed_calls_can_be_ignored() {
    let fixture = Fixture::start(&[], responder).await;
    // Bound and not listening, so that connections are refused and nothing else gets the port.
    let closed = tokio::net::TcpSocket::new_v4().unwrap();
    closed.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let port = closed.local_addr().unwrap().port();
    let failing = CALL_FAILURES.iter().map(|(path, _)| {
        let mut hook = fixture.selective(
            path,
            json!({"timeoutSeconds": if *path == "hang" { 1 } else { 30 }}),
        );
        let config = &mut hook["clientConfig"];
        match *path {
            "refused" => config["url"] = format!("https://127.0.0.1:{port}/refused/").into(),
            "no-service" => *config = json!({"service": {"namespace": "default", "name": "none"}}),
            "untrusted" => config["caBundle"] = Value::Null,
            "bad-bundle" => config["caBundle"] = "Cg==".into(),
            _ => {}
        }
        hook
    });
    let ignored = |path: &str| fixture.selective(path, json!({"failurePolicy": "Ignore"}));
    let mut hooks: Vec<Value> = failing
        .chain(REJECTIONS.iter().map(|it| ignored(it.0)))
        .collect();
    hooks.push(fixture.selective(
        "hang-open",
        json!({"failurePolicy": "Ignore", "timeoutSeconds": 1}),
    ));
    hooks.push(fixture.selective(
        "beta",
        json!({"admissionReviewVersions": ["v9", "v1beta1", "v1"]}),
    ));
    hooks.push(ignored("verbose"));
    fixture.configure(MUTATING, hooks).await;
    let client = fixture.client();

    let mut wrong = Vec::new();
    // Kubernetes reads a response of any size.
    for (path, end) in CALL_FAILURES
        .iter()
        .filter(|it| !is_real() || it.0 != "huge")
    {
        let response = client.post(CONFIG_MAPS, &labelled(path)).await;
        let start =
            format!("Internal error occurred: failed calling webhook \"{path}.example.com\": ");
        let (message, end) = (response.message(), end.replace("PORT", &port.to_string()));
        if response.code != 500 || !message.starts_with(&start) || !message.ends_with(&end) {
            wrong.push(format!("{path}: {} {message}", response.code));
        }
    }
    for (path, code, message) in REJECTIONS {
        let response = client.post(CONFIG_MAPS, &labelled(path)).await;
        if (response.code, response.message()) != (*code, *message) {
            wrong.push(format!("{path}: {} {}", response.code, response.message()));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert_eq!(
        client
            .get(&format!("{CONFIG_MAPS}?labelSelector=hook"))
            .await
            .ok()["items"],
        json!([])
    );

    for path in ["hang-open", "beta", "unmatched"] {
        client.post(CONFIG_MAPS, &labelled(path)).await.ok();
    }
    let warnings = client
        .post(CONFIG_MAPS, &labelled("verbose"))
        .await
        .warnings();
    assert!(warnings.iter().all(|warning| warning.len() == 256));
    assert_eq!(warnings.len(), 16);

    // A denial whose reason is NotFound is not taken for a missing object.
    fixture.take();
    let mut applied = labelled("deny");
    (applied["apiVersion"], applied["kind"]) = ("v1".into(), "ConfigMap".into());
    applied["metadata"]["name"] = "unmatched".into();
    let denied = client
        .patch(
            &format!("{CONFIG_MAPS}/unmatched?fieldManager=a&force=true"),
            "apply",
            &applied,
        )
        .await;
    assert_eq!(
        (&denied.json["reason"], &denied.json["details"]),
        (&json!("NotFound"), &json!({"name": "x"}))
    );
    assert_eq!(denied.warnings(), ["last time"]);
    assert!(
        fixture
            .take()
            .iter()
            .all(|(_, request)| request["operation"] == "UPDATE")
    );

    let metrics = client.get("/metrics").await.text;
    for line in [
        r#"apiserver_admission_webhook_fail_open_count{name="hang-open.example.com",type="admit"} 1"#,
        r#"apiserver_admission_webhook_rejection_count{error_type="calling_webhook_error",name="error.example.com",operation="CREATE",rejection_code="500",type="admit"} 1"#,
        r#"apiserver_admission_webhook_request_total{code="200",name="beta.example.com",operation="CREATE",rejected="false",type="admit"} 1"#,
    ] {
        assert!(metrics.contains(line), "{line}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_broken_webhook_for_everything_can_be_removed_after_a_restart() {
    let fixture = Fixture::start(&[], responder).await;
    let configurations = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations";
    let everything = fixture.hook("error", json!({"rules": [rule("*", "*", "*/*")]}));
    let configuration =
        json!({"kind": VALIDATING, "metadata": {"name": "all"}, "webhooks": [everything]});
    fixture
        .client()
        .post(configurations, &configuration)
        .await
        .ok();
    let environment = fixture.server.environment.clone();
    drop(fixture.server);

    let server = environment
        .start(&["--disable-admission-plugins=ValidatingAdmissionWebhook"])
        .await
        .unwrap();
    server.client.post(CONFIG_MAPS, &labelled("a")).await.ok();
    drop(server);

    let server = environment.start(&[]).await.unwrap();
    assert_eq!(
        server.client.post(CONFIG_MAPS, &labelled("b")).await.code,
        500
    );
    let review = "/apis/authentication.k8s.io/v1/selfsubjectreviews";
    server.client.post(review, &json!({})).await.ok();
    server
        .client
        .delete(&format!("{configurations}/all"))
        .await
        .ok();
    crate::support::until("the webhook is gone", async || {
        server.client.post(CONFIG_MAPS, &labelled("b")).await.code == 201
    })
    .await;
}

use http::{Request, Response};
use kube::client::Body;

use super::*;

const CORE: &str = "/api/v1/namespaces/default/events";

pub(super) fn pod(name: &str) -> ObjectReference {
    ObjectReference {
        api_version: Some("v1".to_owned()),
        kind: Some("Pod".to_owned()),
        namespace: Some("default".to_owned()),
        name: Some(name.to_owned()),
        uid: Some(name.to_owned()),
        ..ObjectReference::default()
    }
}

/// The method, path and body of a request.
type Seen = (String, String, Value);

/// A client whose server reports each request, and responds to PATCH with `patch_status`.
fn server(patch_status: u16) -> (Client, mpsc::Receiver<Seen>) {
    let (sender, requests) = mpsc::channel(16);
    let service = tower::service_fn(move |request: Request<Body>| {
        let sender = sender.clone();
        async move {
            let (head, body) = request.into_parts();
            let body = serde_json::from_slice(&body.collect_bytes().await.unwrap()).unwrap();
            let seen = (head.method.to_string(), head.uri.path().to_owned(), body);
            sender.send(seen).await.unwrap();
            let code = if head.method == "PATCH" {
                patch_status
            } else {
                200
            };
            let body = match code {
                200 => json!({"metadata": {}}),
                _ => crate::mock::status(code),
            };
            Response::builder()
                .status(code)
                .body(Body::from(body.to_string().into_bytes()))
        }
    });
    (Client::new(service, "default"), requests)
}

fn record_twice(recorder: &Recorder) {
    for _ in 0..2 {
        recorder.record_ref(pod("web"), EventType::Warning, "BackOff", "x");
    }
}

#[tokio::test]
async fn a_repeated_core_event_is_patched() {
    let (client, mut requests) = server(200);
    record_twice(&Recorder::on_node(&client, "kubelet", "n1"));
    let (method, path, created) = requests.recv().await.unwrap();
    assert_eq!((method.as_str(), path.as_str()), ("POST", CORE));
    assert_eq!(
        created["source"],
        json!({"component": "kubelet", "host": "n1"})
    );
    assert_eq!(created["involvedObject"], json!(pod("web")));
    let name = created["metadata"]["name"].as_str().unwrap();
    let (method, path, patch) = requests.recv().await.unwrap();
    assert_eq!((method.as_str(), path), ("PATCH", format!("{CORE}/{name}")));
    assert_eq!(patch["count"], 2);
}

#[tokio::test(start_paused = true)]
async fn a_core_event_outlasts_an_outage() {
    let ((client, mut requests), mut attempts) = (server(200), 0);
    let service = tower::service_fn(move |request| {
        attempts += 1;
        let client = client.clone();
        async move {
            match attempts {
                ..=3 => Err(kube::Error::Service("unreachable".into())),
                _ => client.send(request).await,
            }
        }
    });
    let recorder = Recorder::on_node(&Client::new(service, "default"), "kubelet", "n1");
    for reason in ["First", "Second", "Third", "Fourth"] {
        recorder.record_ref(pod("web"), EventType::Warning, reason, "x");
    }
    assert_eq!(requests.recv().await.unwrap().2["reason"], "First");
}

#[tokio::test]
async fn an_expired_core_event_is_created_again() {
    let (client, mut requests) = server(404);
    for (recorder, count) in [
        (Recorder::new(&client, "job-controller"), 1),
        (Recorder::on_node(&client, "kubelet", "n1"), 2),
    ] {
        record_twice(&recorder);
        assert_eq!(requests.recv().await.unwrap().0, "POST");
        assert_eq!(requests.recv().await.unwrap().0, "PATCH");
        let (method, _, created) = requests.recv().await.unwrap();
        assert_eq!(
            (method.as_str(), &created["count"]),
            ("POST", &json!(count))
        );
    }
}

#[tokio::test]
async fn a_series_is_patched_at_powers_of_two() {
    let (client, mut requests) = server(200);
    let (recorder, writer) = Recorder::events_v1(client, "h".to_owned());
    for _ in 0..5 {
        recorder.publish(Event {
            action: "Scheduling",
            controller: "default-scheduler".to_owned(),
            ..Event::new(
                pod("web"),
                EventType::Warning,
                "FailedScheduling",
                "é".repeat(600),
            )
        });
    }
    drop(recorder);
    writer.await;
    let (_, path, created) = requests.try_recv().unwrap();
    assert_eq!(path, "/apis/events.k8s.io/v1/namespaces/default/events");
    assert_eq!(created["reportingInstance"], "default-scheduler-h");
    assert_eq!(created["note"], format!("{} ...", "é".repeat(510)));
    for count in [2, 4] {
        assert_eq!(requests.try_recv().unwrap().2["series"]["count"], count);
    }
    assert!(requests.try_recv().is_err());
}

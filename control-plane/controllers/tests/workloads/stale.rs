//! Controllers whose caches are behind the API server delete and hand over nothing.

use std::convert::Infallible;
use std::sync::Arc;

use controllers::shared_informers::SharedInformers;
use controllers::stateful_set::StatefulSets;
use controllers::volume_binder::VolumeBinder;
use controllers::volume_protection::ClaimProtection;
use harness::{DEADLINE, eventually_async};
use http::{Method, Request, Response};
use kube::Client;
use kube::client::Body;
use parking_lot::Mutex;
use reconcile::Controller;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

const CLAIM: &str = "/api/v1/namespaces/n/persistentvolumeclaims/data-s-0";
const VOLUME: &str = "/api/v1/persistentvolumes/v";

/// Runs a controller whose informers list `cached`, by resource, and get no events. `live` is the only path that a
/// direct read finds. Once the controller has read it twice, or has written, returns its writes of PVs and PVCs.
async fn writes(
    controller: impl Controller,
    cached: Value,
    live: (&'static str, Value),
) -> Vec<String> {
    let requests = Arc::new(Mutex::new(Vec::new()));
    let (log, live_path) = (requests.clone(), live.0);
    let service = tower::service_fn(move |request: Request<Body>| {
        let (method, path) = (request.method().clone(), request.uri().path().to_owned());
        let is_watch = request
            .uri()
            .query()
            .is_some_and(|it| it.contains("watch=true"));
        let resource = path.rsplit('/').next().unwrap();
        let (code, body) = match method {
            Method::GET if path == live.0 && !live.1.is_null() => (200, live.1.clone()),
            Method::GET if resource.ends_with('s') => {
                let items = Vec::from_iter(cached.get(resource));
                (
                    200,
                    json!({"metadata": {"resourceVersion": "1"}, "items": items}),
                )
            }
            Method::GET => (404, json!({"status": "Failure", "code": 404})),
            _ => (403, json!({"status": "Failure", "code": 403})),
        };
        log.lock().push((method, path));
        async move {
            if is_watch {
                std::future::pending::<()>().await;
            }
            let body = Body::from(body.to_string().into_bytes());
            Ok::<_, Infallible>(Response::builder().status(code).body(body).unwrap())
        }
    });
    let written = || {
        let mut all = requests.lock().clone();
        all.retain(|(method, path)| method != Method::GET && path.contains("persistentvolume"));
        Vec::from_iter(all.into_iter().map(|it| it.1))
    };
    let reads = || {
        requests
            .lock()
            .iter()
            .filter(|it| it.1 == live_path)
            .count()
    };
    let has_decided = eventually_async(DEADLINE, async || reads() >= 2 || !written().is_empty());
    tokio::select! {
        ended = controller.run(Client::new(service, "n"), CancellationToken::new()) => panic!("{ended:?}"),
        has_decided = has_decided => assert!(has_decided, "{:?}", requests.lock()),
    }
    written()
}

fn claim() -> Value {
    json!({
        "metadata": {"name": "data-s-0", "namespace": "n", "uid": "c", "resourceVersion": "1",
                     "annotations": {"pv.kubernetes.io/bind-completed": "yes"}},
        "spec": {"volumeName": "v"}, "status": {"phase": "Bound"},
    })
}

fn volume(claim_ref: Value) -> Value {
    json!({"metadata": {"name": "v", "uid": "v", "resourceVersion": "1"},
           "spec": {"claimRef": claim_ref}, "status": {"phase": "Bound"}})
}

fn pod() -> Value {
    let owner = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "s", "uid": "s", "controller": true});
    json!({
        "metadata": {"name": "s-0", "namespace": "n", "uid": "p", "labels": {"a": "b"}, "ownerReferences": [owner]},
        "spec": {"nodeName": "a", "containers": [],
                 "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data-s-0"}}]},
    })
}

fn binder() -> VolumeBinder {
    VolumeBinder::new(&SharedInformers::default())
}

#[tokio::test]
async fn a_volume_is_released_only_if_its_claim_is_gone() {
    let cached = json!({"persistentvolumes": volume(json!({"namespace": "n", "name": "data-s-0", "uid": "c"}))});
    assert_eq!(
        writes(binder(), cached.clone(), (CLAIM, claim())).await,
        [""; 0]
    );
    assert_eq!(
        writes(binder(), cached, (CLAIM, Value::Null)).await[0],
        format!("{VOLUME}/status")
    );
}

#[tokio::test]
async fn a_volume_is_given_only_to_a_claim_that_exists() {
    let cached =
        json!({"persistentvolumes": volume(Value::Null), "persistentvolumeclaims": claim()});
    assert_eq!(
        writes(binder(), cached.clone(), (CLAIM, Value::Null)).await,
        [""; 0]
    );
    assert_eq!(writes(binder(), cached, (CLAIM, claim())).await[0], VOLUME);
}

#[tokio::test]
async fn a_claim_is_lost_only_if_its_volume_is_gone() {
    let cached = json!({"persistentvolumeclaims": claim()});
    assert_eq!(
        writes(binder(), cached.clone(), (VOLUME, volume(Value::Null))).await,
        [""; 0]
    );
    assert_eq!(
        writes(binder(), cached, (VOLUME, Value::Null)).await[0],
        format!("{CLAIM}/status")
    );
}

#[tokio::test]
async fn a_claim_stays_protected_while_a_pod_uses_it() {
    let mut claim = claim();
    claim["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z".into();
    claim["metadata"]["finalizers"] = json!(["kubernetes.io/pvc-protection"]);
    let run = |pods: Value| {
        let controller = ClaimProtection::new(&SharedInformers::default());
        let live = (
            "/api/v1/namespaces/n/pods",
            json!({"metadata": {}, "items": pods}),
        );
        writes(controller, json!({"persistentvolumeclaims": claim}), live)
    };
    assert_eq!(run(json!([pod()])).await, [""; 0]);
    assert_eq!(run(json!([])).await[0], CLAIM);
}

#[tokio::test]
async fn a_claim_gets_an_owner_only_by_the_current_policy() {
    let set = |generation: u8| {
        json!({"metadata": {"name": "s", "namespace": "n", "uid": "s", "generation": generation}, "spec": {
            "selector": {"matchLabels": {"a": "b"}}, "template": {},
            "persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Delete"},
            "volumeClaimTemplates": [{"metadata": {"name": "data"}}]}})
    };
    let run = |live: Value| {
        let cached =
            json!({"statefulsets": set(1), "pods": pod(), "persistentvolumeclaims": claim()});
        let controller = StatefulSets::new(&SharedInformers::default());
        writes(
            controller,
            cached,
            ("/apis/apps/v1/namespaces/n/statefulsets/s", live),
        )
    };
    assert_eq!(run(set(2)).await, [""; 0]);
    assert_eq!(run(Value::Null).await, [""; 0]);
    assert_eq!(run(set(1)).await[0], CLAIM);
}

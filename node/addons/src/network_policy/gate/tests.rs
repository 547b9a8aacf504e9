use k8s_openapi::api::core::v1::Pod;
use kube::client::Body;
use tokio::sync::oneshot::error::TryRecvError;

use super::*;
use crate::network_policy::Enforcer;
use crate::network_policy::assignment::{Assignment, Assignments};

fn pod() -> Arc<PodInfo> {
    Arc::new(PodInfo {
        uid: "new".to_owned(),
        ..PodInfo::default()
    })
}

fn idle() -> Received {
    Received {
        is_idle: true,
        ..Received::default()
    }
}

fn naming(uid: &str) -> Received {
    let assignment = Assignment {
        uid: uid.into(),
        labels: 0,
        policies: Box::default(),
    };
    let pods = [(pod().name.clone(), Some(assignment))].into();
    let mut assignments = Assignments::default();
    assignments
        .apply(pod().namespace.clone(), HashMap::new(), pods)
        .unwrap();
    Received {
        assignments,
        ..Received::default()
    }
}

#[test]
fn a_pod_waits_until_the_server_names_it_and_not_its_predecessor() {
    let mut gate = Gate::default();
    let _covered = gate.enter(pod(), None);
    assert!(gate.take_due(Some(&naming("old"))).is_empty());
    assert!(gate.waives_list);
    assert_eq!(gate.take_due(Some(&naming("new"))).len(), 1);
}

#[test]
fn without_assignments_a_pod_needs_a_list_and_waits_for_what_is_on_it() {
    let mut gate = Gate::default();
    let mut unlisted = gate.enter(pod(), None);
    let _listed = gate.enter(pod(), Some(true));
    assert!(gate.take_due(Some(&idle())).is_empty());
    assert_eq!(unlisted.try_recv(), Err(TryRecvError::Closed));
    assert!(!gate.waives_list);
    assert_eq!(gate.take_due(Some(&naming("new"))).len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_refused_list_admits_no_pod_before_or_after_the_node_has_read_policies() {
    let refusing = tower::service_fn(|_: http::Request<Body>| {
        let status = br#"{"kind":"Status","status":"Failure","reason":"Forbidden","code":403}"#;
        let response = http::Response::builder().status(403);
        std::future::ready(response.body(Body::from(status.to_vec())))
    });
    let client = kube::Client::new(refusing, "default");
    let enforcer = Enforcer::new("a".to_owned(), [10, 96, 0, 10].into());
    let mut pod = Pod::default();
    pod.metadata.namespace = Some("default".to_owned());
    assert!(enforcer.protect(&client, &pod, &[]).await.is_err());
    enforcer.gate.lock().take_due(Some(&idle()));
    // Nothing applies the rules here, so the pod is never admitted.
    assert!(enforcer.protect(&client, &pod, &[]).await.is_err());
}

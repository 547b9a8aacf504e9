use std::convert::Infallible;
use std::sync::Arc;

use k8s_openapi::api::networking::v1::NetworkPolicy;
use reconcile::informer::Change;
use serde_json::json;

use super::*;
use crate::network_policy::index::Index;
use crate::network_policy::received::{Reader, Received};

/// The store has a policy at version 7, and the watch has listed before that.
fn lagging() -> (Distributor, PolicyWatch) {
    let distributor = Distributor::with_newest_version(|| async { Ok::<_, Infallible>(7) });
    let policies = PolicyWatch::default();
    policies.apply(Event::ListDone("6".to_owned()));
    (distributor, policies)
}

fn policy() -> NetworkPolicy {
    let metadata = json!({"name": "deny", "resourceVersion": "7"});
    serde_json::from_value(json!({"metadata": metadata, "spec": {"policyTypes": ["Egress"]}}))
        .unwrap()
}

async fn deliver_late(policies: &PolicyWatch, event: Event<NetworkPolicy>) {
    sleep(Duration::from_secs(60)).await;
    policies.apply(event);
}

fn received(stream: &mut BoxStream<'_, Bytes>) -> Option<Received> {
    let lines = stream.next().now_or_never()??;
    let mut reader = Reader::default();
    let mut received = None;
    for line in lines.split_inclusive(|it| *it == b'\n') {
        reader.read(line, &mut received).unwrap();
    }
    received
}

#[tokio::test(start_paused = true)]
async fn a_pod_is_named_only_with_the_policies_that_were_stored_before_it() {
    for event in [
        Event::Applied(policy()),
        Event::Undecodable(policy().metadata),
    ] {
        let (distributor, policies) = lagging();
        let mut stream = distributor.stream_policies("here");
        let mut state = State::default();
        state.waiting = std::mem::take(&mut *distributor.new_streams.lock());
        let pod = PodInfo {
            node: "here".to_owned(),
            ..PodInfo::default()
        };
        let batch = vec![
            Input::Namespace(Change::Synced),
            Input::Pod(pod.key(), Some(Box::new(pod.clone()))),
            Input::PodListDone,
        ];
        tokio::join!(
            distributor.process(state, batch, &policies),
            deliver_late(&policies, event)
        );
        let assigned = received(&mut stream).unwrap().assignments.of(&pod).unwrap();
        assert_eq!(assigned["deny"].egress, Some(Vec::new()));
    }
}

#[tokio::test(start_paused = true)]
async fn a_lagging_server_does_not_say_that_there_is_no_policy() {
    let (distributor, policies) = lagging();
    let mut stream = distributor.stream_policies("here");
    let delivering = async {
        deliver_late(&policies, Event::Applied(policy())).await;
        distributor.changed.notify_one();
    };
    let (streams, ()) = tokio::join!(distributor.idle(&policies), delivering);
    assert_eq!(streams.len(), 1);
    assert_eq!(received(&mut stream), None);
}

#[test]
fn an_assignment_is_current_only_for_the_labels_that_the_server_has_seen() {
    let pod = |tier: &str| PodInfo {
        node: "here".to_owned(),
        labels: [("tier".to_owned(), tier.to_owned())].into(),
        ..PodInfo::default()
    };
    let mut index = Index::default();
    index.subscribe(&Arc::from("here"));
    let mut reader = Reader::default();
    let mut state = None;
    for (seen, other) in [("open", "closed"), ("closed", "open")] {
        index.set_pod(&pod(seen).key(), Some(pod(seen)));
        for line in index.take_lines().into_values().flatten() {
            reader.read(&line, &mut state).unwrap();
        }
        let assignments = &state.as_ref().unwrap().assignments;
        assert!(assignments.is_current(&pod(seen)));
        assert!(!assignments.is_current(&pod(other)));
    }
}

//! The publisher with replicas, in simulated time. `tests/support/feedsim` adds the subscription, the mirrors and the roles.

mod fallback;
mod format;

use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures::stream::BoxStream;
use futures::{FutureExt as _, StreamExt as _};
use http::HeaderMap;
use rand::distr::{Alphanumeric, SampleString as _};
use rand::rngs::StdRng;
use rand::{Rng as _, SeedableRng as _};
use reconcile::list_watch::Event;
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::replica::{Replica, Update};
use crate::wire::Corrupt;
use crate::{Kind, Mode, Publisher, journal, position, wire};

const DELIVERY_TIME: Duration = Duration::from_secs(2);

/// A publisher that has listed these EndpointSlices.
fn server(slices: &[Value]) -> Arc<Publisher> {
    let publisher = Arc::new(Publisher::default());
    for slice in slices {
        put(&publisher, Kind::EndpointSlice, slice);
    }
    for kind in Kind::ALL {
        publisher
            .input(kind)
            .notify(Event::ListDone("1".to_owned()));
    }
    let sending = publisher.clone();
    tokio::spawn(async move { sending.send_rounds().await });
    publisher
}

fn put(publisher: &Arc<Publisher>, kind: Kind, object: &Value) {
    publisher.input(kind).apply(&object.to_string()).unwrap();
}

/// A slice of 30 pods, of which as many as its resource version have been replaced.
fn slice(number: u64, version: u64) -> Value {
    let endpoint = |pod| {
        let [high, low, host]: [u8; 3] = StdRng::seed_from_u64(number * 1000 + pod).random();
        json!({
            "addresses": [format!("10.{high}.{low}.{host}")],
            "conditions": {"ready": true, "serving": true, "terminating": false},
            "nodeName": format!("node-{high}{low}"),
            "targetRef": {"kind": "Pod", "name": format!("web-{pod}")},
        })
    };
    let endpoints: Vec<Value> = (version..version + 30).map(endpoint).collect();
    let metadata = json!({"namespace": "shop", "name": format!("web-{number}"), "resourceVersion": version.to_string()});
    json!({"metadata": metadata, "endpoints": endpoints})
}

fn apply(replica: &mut Replica, bytes: &[u8]) -> Result<Vec<Update>, Corrupt> {
    let mut buffer = BytesMut::from(bytes);
    let mut updates = Vec::new();
    while let Some(content) = wire::decode(&mut buffer)? {
        updates.extend(replica.apply(content)?);
    }
    Ok(updates)
}

struct Node {
    replica: Replica,
    stream: BoxStream<'static, Bytes>,
}

/// What a node has read in one go.
struct Received {
    chunks: Vec<Bytes>,
    updates: Vec<Update>,
}

impl Node {
    fn subscribe(publisher: &Arc<Publisher>, replica: Replica) -> Self {
        let mut headers = HeaderMap::new();
        headers.insert(
            position::HEADER,
            replica.position().to_header().parse().unwrap(),
        );
        let stream = publisher.subscribe(&headers).unwrap();
        Self { replica, stream }
    }

    fn synced(publisher: &Arc<Publisher>, mode: Mode) -> Self {
        let mut node = Self::subscribe(publisher, Replica::new(mode));
        assert!(node.receive().updates[0].is_first);
        node
    }

    fn receive(&mut self) -> Received {
        let next = || {
            tokio::task::unconstrained(self.stream.next())
                .now_or_never()
                .flatten()
        };
        let chunks: Vec<Bytes> = std::iter::from_fn(next).collect();
        let updates = apply(&mut self.replica, &chunks.concat()).unwrap();
        Received { chunks, updates }
    }
}

#[tokio::test(start_paused = true)]
async fn a_replaced_endpoint_takes_a_few_bytes_and_a_heartbeat_none() {
    let report = |time: &str| {
        json!({
            "metadata": {
                "name": "one",
                "resourceVersion": time,
                "annotations": {"example.com/seen": time, "pintle.io/local-volumes": time},
                "managedFields": [{"time": time}],
            },
            "status": {"conditions": [{"type": "Ready", "lastHeartbeatTime": time}], "images": [time]},
        })
    };
    let publisher = server(&[slice(0, 1)]);
    put(&publisher, Kind::Node, &report("1"));
    let mut node = Node::synced(&publisher, Mode::Verify);
    put(&publisher, Kind::Node, &report("2"));
    sleep(Duration::from_secs(3600)).await;
    assert!(node.receive().chunks.is_empty());

    put(&publisher, Kind::EndpointSlice, &slice(0, 2));
    sleep(Duration::from_millis(5)).await;
    let bytes = node.receive().chunks.concat().len();
    assert!((1..120).contains(&bytes), "{bytes}");
}

#[tokio::test(start_paused = true)]
async fn thousands_of_nodes_get_each_change_in_time_with_few_messages() {
    const STEPS_TO_DELIVER: u32 = 8;
    let publisher = server(&[slice(0, 1)]);
    let idle: Vec<_> = (0..5000)
        .map(|_| publisher.subscribe(&HeaderMap::new()))
        .collect();
    // These are spread over all groups.
    let mut nodes: Vec<Node> = (0..64)
        .map(|_| Node::synced(&publisher, Mode::Drain))
        .collect();
    let mut revisions = vec![1; nodes.len()];
    let mut messages = 0;
    for version in 2..42 {
        put(&publisher, Kind::EndpointSlice, &slice(0, version));
        sleep(DELIVERY_TIME / STEPS_TO_DELIVER).await;
        for (node, revision) in nodes.iter_mut().zip(&mut revisions) {
            let received = node.receive();
            messages += received.chunks.len();
            *revision = received
                .updates
                .last()
                .map_or(*revision, |update| update.slice_revision);
            assert!(version - *revision < u64::from(STEPS_TO_DELIVER));
        }
    }
    assert!(messages <= 7 * nodes.len(), "{messages}");
    drop(idle);
}

#[tokio::test(start_paused = true)]
async fn among_thousands_of_nodes_an_added_endpoint_waits_longer_than_a_removed_one() {
    let publisher = server(&[]);
    let mut node = Node::synced(&publisher, Mode::Verify);
    let _others: Vec<_> = (0..5000)
        .map(|_| publisher.subscribe(&HeaderMap::new()))
        .collect();
    sleep(2 * DELIVERY_TIME).await;
    node.receive();
    let mut changes_after = async |object, millis| {
        put(&publisher, Kind::EndpointSlice, &object);
        sleep(Duration::from_millis(millis)).await;
        let updates = node.receive().updates;
        updates.iter().map(|it| it.changes.len()).sum::<usize>()
    };
    // The rounds begin after 0, 3 and 4.5 s, and this node is the first in each.
    assert_eq!(changes_after(slice(0, 1), 1100).await, 1);
    assert_eq!(changes_after(slice(1, 1), 1500).await, 0);
    assert_eq!(changes_after(slice(2, 1), 1500).await, 2);
    assert_eq!(changes_after(slice(0, 2), 500).await, 1);
}

#[tokio::test(start_paused = true)]
async fn a_new_service_does_not_wait_for_the_tick() {
    let publisher = server(&[slice(0, 1)]);
    let mut node = Node::synced(&publisher, Mode::Verify);
    let _others: Vec<_> = (0..1000)
        .map(|_| publisher.subscribe(&HeaderMap::new()))
        .collect();
    sleep(Duration::from_millis(300)).await;
    put(&publisher, Kind::EndpointSlice, &slice(0, 2));
    sleep(Duration::from_millis(300)).await;
    assert!(node.receive().updates.is_empty());
    put(
        &publisher,
        Kind::Service,
        &json!({"metadata": {"name": "web"}}),
    );
    sleep(Duration::from_millis(300)).await;
    assert_eq!(node.receive().updates[0].changes.len(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_node_resumes_on_any_server_with_only_what_differs() {
    let mut slices: Vec<Value> = (0..40).map(|number| slice(number, 1)).collect();
    let first = server(&slices);
    let [drained, verified, returning] =
        [Mode::Drain, Mode::Verify, Mode::Verify].map(|mode| Node::synced(&first, mode).replica);
    slices[0] = slice(0, 2);
    put(&first, Kind::EndpointSlice, &slices[0]);
    let resumed = Node::subscribe(&first, returning).receive();
    assert!(!resumed.updates[0].has_shards);
    assert_eq!(resumed.updates[0].changes.len(), 1);

    slices.pop();
    let restarted = server(&slices);
    let drained = Node::subscribe(&restarted, drained).receive();
    let verified = Node::subscribe(&restarted, verified).receive();
    assert_eq!(verified.chunks.len(), 3, "two shards and a batch");
    assert_eq!(verified.updates[0].changes.len(), 2);
    assert_eq!(drained.chunks, verified.chunks);
    assert_eq!(drained.chunks[0].as_ptr(), verified.chunks[0].as_ptr());
}

#[tokio::test(start_paused = true)]
async fn a_stalled_node_delays_no_other_and_nothing_is_kept_for_it() {
    let publisher = server(&[slice(0, 1)]);
    let mut stalled = Node::synced(&publisher, Mode::Drain);
    let mut reading = Node::synced(&publisher, Mode::Drain);
    let noise =
        Alphanumeric.sample_string(&mut StdRng::seed_from_u64(1), journal::MAX_LOG_BYTES / 4);
    for name in ["a", "b", "c", "d", "e", "f"] {
        put(
            &publisher,
            Kind::Service,
            &json!({"metadata": {"name": name}, "spec": noise}),
        );
        sleep(DELIVERY_TIME).await;
        assert_eq!(reading.receive().updates.len(), 1);
    }
    assert_eq!(stalled.stream.next().await, None);
    let mut returned = Node::subscribe(&publisher, stalled.replica);
    assert!(returned.receive().updates[0].has_shards);
    assert_eq!(returned.replica.position(), reading.replica.position());
}

#[tokio::test(start_paused = true)]
async fn no_node_is_served_from_an_incomplete_list() {
    let publisher = server(&[slice(0, 5), slice(1, 6)]);
    let input = publisher.input(Kind::EndpointSlice);
    input.notify(Event::ListStarted);
    put(&publisher, Kind::EndpointSlice, &slice(0, 2));
    let mut node = Node::subscribe(&publisher, Replica::new(Mode::Verify));
    sleep(DELIVERY_TIME).await;
    assert!(node.receive().chunks.is_empty());
    input.notify(Event::ListDone("3".to_owned()));
    sleep(DELIVERY_TIME).await;
    let update = node.receive().updates.remove(0);
    assert!(update.changes.keys().eq(["endpointslices/shop/web-0"]));
    assert_eq!(update.slice_revision, 3);
}

//! Two and three transports over loopback.

mod links;

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use proto::etcdserverpb as pb;
use proto::peer::{LeaseRenewResponse, MembersResponse, VersionRequest};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tonic::{Code, Status};

use super::handshake::Rejection;
use super::*;
use crate::inline_executor::InlineExecutor;
use crate::metrics::Metrics;
use crate::raft::Outbox as _;
use crate::serve::{self, Options, Services};
use crate::snapshot_transfer::Error as TransferError;

const CLUSTER: u64 = 0xc1;

/// The timeout for any awaited condition.
const DEADLINE: Duration = Duration::from_secs(120);

/// The transport's timeouts. They never fire: a lost stream drops its messages, and no Raft retransmits them here.
const LONG_TIMEOUT: Duration = Duration::from_secs(600);
/// Only for tests of the timeouts, which must tolerate a lost stream.
const SHORT_TIMEOUT: Duration = Duration::from_secs(1);

/// The calls that a fake member received.
#[derive(Default)]
struct Record {
    messages: Vec<(u64, Bytes)>,
    /// The number of messages in each step.
    steps: Vec<usize>,
    unreachable: Vec<u64>,
    removed: usize,
    /// How many leases each call renewed.
    renewals: Vec<usize>,
    snapshots_sent: Vec<(u64, bool)>,
    /// The frames received in each transfer.
    snapshots: Vec<(u64, Vec<Bytes>)>,
}

/// A fake member that records its calls.
#[derive(Default)]
struct Member {
    id: AtomicU64,
    record: Mutex<Record>,
    removed_ids: Mutex<Vec<u64>>,
    /// If set, stepping log entries blocks until the sender is dropped.
    gate: Mutex<Option<std::sync::mpsc::Receiver<()>>>,
    /// If set, the next inline WAL write blocks until the sender is dropped.
    disk: Mutex<Option<std::sync::mpsc::Receiver<()>>>,
    /// While true, renewals get no response.
    holds_renewals: tokio::sync::watch::Sender<bool>,
    /// If set, the next snapshot is not read until the sender is dropped.
    stuck: Mutex<Option<std::sync::mpsc::Receiver<()>>>,
}

impl Local for Member {
    fn step(&self, from: u64, messages: Vec<Bytes>) {
        let is_open = || self.gate.try_lock().is_some_and(|gate| gate.is_none());
        if messages.iter().any(|message| message[1] == 3) && !is_open() {
            // Neither the channel nor its lock may block a runtime worker, which may be the one that drives I/O.
            tokio::task::block_in_place(|| {
                if let Some(gate) = &*self.gate.lock() {
                    let _ = gate.recv();
                }
            });
        }
        let mut record = self.record.lock();
        record.steps.push(messages.len());
        record
            .messages
            .extend(messages.into_iter().map(|message| (from, message)));
    }

    fn step_and_stay(&self, from: u64, messages: Vec<Bytes>) {
        let disk = self.disk.lock().take();
        if let Some(disk) = disk {
            let _ = disk.recv();
        }
        self.step(from, messages);
    }

    fn unreachable(&self, id: u64) {
        self.record.lock().unreachable.push(id);
    }

    fn snapshot_sent(&self, to: u64, ok: bool) {
        self.record.lock().snapshots_sent.push((to, ok));
    }

    /// Waits for the receiver's position, then sends one 1 MiB frame per byte of `message`.
    fn send_snapshot(
        &self,
        to: u64,
        message: Bytes,
        mut frames: Frames,
    ) -> Result<(), TransferError> {
        let first = frames
            .incoming
            .blocking_recv()
            .ok_or(TransferError::Broken)?;
        if first != format!("position of {to}") {
            return Err(TransferError::Broken);
        }
        for number in 0..message.len() {
            let frame = vec![number as u8; 1024 * 1024].into();
            frames
                .outgoing
                .blocking_send(frame)
                .map_err(|_| TransferError::Broken)?;
        }
        Ok(())
    }

    fn receive_snapshot(&self, from: u64, mut frames: Frames) -> Result<(), TransferError> {
        let own = self.id.load(Ordering::Relaxed);
        let position = format!("position of {own}").into();
        frames
            .outgoing
            .blocking_send(position)
            .map_err(|_| TransferError::Broken)?;
        if let Some(gate) = self.stuck.lock().take() {
            let _ = gate.recv();
        }
        let mut received = Vec::new();
        while let Some(frame) = frames.incoming.blocking_recv() {
            if frame[0] == 13 {
                return Err(TransferError::Superseded);
            }
            received.push(frame);
        }
        self.record.lock().snapshots.push((from, received));
        Ok(())
    }

    fn renew(&self, ids: Vec<i64>) -> BoxFuture<'_, Result<LeaseRenewResponse, Status>> {
        async move {
            self.record.lock().renewals.push(ids.len());
            // Lets further renewals queue up meanwhile.
            let mut is_held = self.holds_renewals.subscribe();
            let _ = is_held.wait_for(|is_held| !is_held).await;
            if ids.contains(&-1) {
                return Err(Status::unknown("etcdserver: not leader"));
            }
            let ttls = ids.iter().map(|id| if *id == 40_404 { 0 } else { id * 10 });
            Ok(LeaseRenewResponse {
                ttls: ttls.collect(),
                term: 7,
            })
        }
        .boxed()
    }

    fn time_to_live(
        &self,
        request: pb::LeaseTimeToLiveRequest,
    ) -> BoxFuture<'_, Result<pb::LeaseTimeToLiveResponse, Status>> {
        let response = pb::LeaseTimeToLiveResponse {
            id: request.id,
            ttl: 5,
            keys: vec![Bytes::from("key")],
            ..Default::default()
        };
        std::future::ready(Ok(response)).boxed()
    }

    fn promote(
        &self,
        _: pb::MemberPromoteRequest,
    ) -> BoxFuture<'_, Result<pb::MemberPromoteResponse, Status>> {
        let text = "etcdserver: can only promote a learner member which is in sync with leader";
        std::future::ready(Err(Status::failed_precondition(text))).boxed()
    }

    fn members(&self) -> Result<MembersResponse, Status> {
        Ok(MembersResponse {
            cluster_id: CLUSTER,
            member_id: self.id.load(Ordering::Relaxed),
            members: vec![pb::Member {
                id: 9,
                is_learner: true,
                ..Default::default()
            }],
            removed: self.removed_ids.lock().clone(),
            ..Default::default()
        })
    }

    fn cluster_version(&self) -> Option<String> {
        Some("3.7.0".into())
    }

    fn is_removed(&self, id: u64) -> bool {
        self.removed_ids.lock().contains(&id)
    }

    fn removed_by(&self, _: u64) {
        self.record.lock().removed += 1;
    }
}

/// A member with its listener.
struct Node {
    id: u64,
    address: SocketAddr,
    peers: Arc<Peers>,
    member: Arc<Member>,
    metrics: Arc<Metrics>,
    stop: watch::Sender<bool>,
    serving: JoinHandle<()>,
}

fn settings(cluster_id: u64, member_id: u64, timeout: Duration) -> Settings {
    Settings {
        cluster_id,
        member_id,
        dial_timeout: timeout,
        read_timeout: timeout,
        write_timeout: timeout,
        dialer: Dialer::default(),
    }
}

impl Node {
    fn start(cluster_id: u64, id: u64, port: u16) -> Self {
        Self::with_settings(settings(cluster_id, id, LONG_TIMEOUT), port)
    }

    fn with_short_timeouts(id: u64) -> Self {
        Self::with_settings(settings(CLUSTER, id, SHORT_TIMEOUT), 0)
    }

    fn with_settings(settings: Settings, port: u16) -> Self {
        let id = settings.member_id;
        let flags = [format!("--listen-peer-urls=http://127.0.0.1:{port}")];
        let mut config = crate::config::parse(&flags, &[]).result.unwrap();
        config.raft_read_timeout = settings.read_timeout;
        config.raft_write_timeout = settings.write_timeout;
        let bound = serve::bind_peers(&config).unwrap();
        let address = bound[0].local_addr().unwrap();
        let metrics = Arc::new(Metrics::new(false).unwrap());
        let peers = Peers::new(settings, metrics.clone(), Handle::current());
        let member = Arc::new(Member::default());
        member.id.store(id, Ordering::Relaxed);
        peers.start(member.clone());
        let services = Services {
            kv: None,
            routes: peers.routes(),
            http: peers.callback_router(),
            metrics_http: axum::Router::new(),
            metrics: metrics.clone(),
            spans: None,
            apart: peers.entries().clone(),
        };
        let (stop, stopped) = watch::channel(false);
        let options = Options::peers(&config);
        let serving = tokio::spawn(serve::run(bound, services, options, stopped));
        Self {
            id,
            address,
            peers,
            member,
            metrics,
            stop,
            serving,
        }
    }

    fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    fn set_peers(&self, others: &[&Node]) {
        let own = (self.id, vec![self.url()]);
        let others = others.iter().map(|node| (node.id, vec![node.url()]));
        let members: Vec<_> = std::iter::once(own).chain(others).collect();
        self.peers.set_members(&members);
    }

    async fn stop(self) {
        self.peers.stop();
        self.stop.send_replace(true);
        self.serving.await.unwrap();
    }

    fn received(&self) -> usize {
        self.member.record.lock().messages.len()
    }

    fn metric(&self, line: &str) -> f64 {
        let text = self.metrics.render().unwrap();
        let value = text.lines().find_map(|known| known.strip_prefix(line));
        value.map_or(0.0, |value| value.trim().parse().unwrap())
    }
}

/// Two connected members.
async fn pair() -> (Node, Node) {
    connected(Node::start(CLUSTER, 1, 0), Node::start(CLUSTER, 2, 0)).await
}

/// Waits for the append streams too: an attempt to open one may be restarted, which drops its queue.
async fn connected(a: Node, b: Node) -> (Node, Node) {
    a.set_peers(&[&b]);
    b.set_peers(&[&a]);
    until("the streams are established", || {
        a.peers.has_streams_to(b.id) && b.peers.has_streams_to(a.id)
    })
    .await;
    (a, b)
}

async fn until(what: &str, mut condition: impl FnMut() -> bool) {
    let holds = harness::eventually_async(DEADLINE, async || condition());
    assert!(holds.await, "{what}: not within {DEADLINE:?}");
}

/// A message as Raft encodes it: the type first.
fn message(kind: u8, number: u64, len: usize) -> Bytes {
    let mut bytes = vec![0; len.max(10)];
    bytes[..2].copy_from_slice(&[8, kind]);
    bytes[2..10].copy_from_slice(&number.to_be_bytes());
    bytes.into()
}

fn append(number: u64, len: usize) -> Bytes {
    message(3, number, len)
}

fn heartbeat(number: u64) -> Bytes {
    message(8, number, 10)
}

fn number(message: &Bytes) -> u64 {
    u64::from_be_bytes(message[2..10].try_into().unwrap())
}

/// Returns the sequence numbers of the received messages of one type.
fn numbers(node: &Node, kind: u8) -> Vec<u64> {
    let record = node.member.record.lock();
    let of_kind = record
        .messages
        .iter()
        .filter(|(_, message)| message[1] == kind);
    of_kind.map(|(_, message)| number(message)).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn messages_keep_their_order_and_travel_in_batches() {
    let (a, b) = pair().await;
    const COUNT: u64 = 20_000;
    let peers = a.peers.clone();
    // Sends from a dedicated thread, as Raft does.
    let sender = std::thread::spawn(move || {
        for n in 0..COUNT {
            peers.send(2, vec![append(n, 100), heartbeat(n)]);
        }
    });
    tokio::task::spawn_blocking(|| sender.join().unwrap())
        .await
        .unwrap();
    until("all messages arrive", || b.received() == 2 * COUNT as usize).await;
    let all: Vec<u64> = (0..COUNT).collect();
    assert_eq!(numbers(&b, 3), all);
    assert_eq!(numbers(&b, 8), all);
    let steps = b.member.record.lock().steps.len();
    assert!(steps < COUNT as usize, "{steps} steps");
    assert_eq!(
        a.metric(r#"etcd_network_peer_sent_bytes_total{To="2"}"#),
        110.0 * COUNT as f64
    );
    assert_eq!(
        b.metric(r#"etcd_network_peer_received_bytes_total{From="1"}"#),
        110.0 * COUNT as f64
    );
    assert_eq!(
        a.metric(r#"etcd_network_active_peers{Local="1",Remote="2"}"#),
        1.0
    );
    a.stop().await;
    b.stop().await;
}

#[tokio::test]
async fn a_message_may_exceed_the_grpc_and_queue_limits() {
    let (a, b) = pair().await;
    // Larger than the queue, too.
    const LEN: usize = 40 * 1024 * 1024;
    a.peers.send(2, vec![append(1, 10), append(2, LEN)]);
    until("the message arrives", || b.received() == 2).await;
    a.peers.send(2, vec![append(3, 10)]);
    until("the next message arrives", || b.received() == 3).await;
    assert_eq!(numbers(&b, 3), [1, 2, 3]);
    assert_eq!(b.member.record.lock().messages[1].1.len(), LEN);
    a.stop().await;
    b.stop().await;
}

#[tokio::test]
async fn a_restarted_peer_is_reconnected() {
    let (a, b) = pair().await;
    let port = b.address.port();
    b.stop().await;
    until("the loss is seen", || a.peers.active_since(2).is_none()).await;
    assert!(a.peers.client(2).is_none());
    assert_eq!(
        a.metric(r#"etcd_network_active_peers{Local="1",Remote="2"}"#),
        0.0
    );
    assert_eq!(
        a.metric(r#"etcd_network_disconnected_peers_total{Local="1",Remote="2"}"#),
        1.0
    );
    // While the peer is down, messages are dropped and reported.
    until("drops are reported", || {
        a.member.record.lock().unreachable.clear();
        a.peers.send(2, vec![heartbeat(0)]);
        a.member.record.lock().unreachable == [2]
    })
    .await;
    assert!(a.metric(r#"etcd_network_peer_sent_failures_total{To="2"}"#) > 0.0);
    let b = Node::start(CLUSTER, 2, port);
    b.set_peers(&[&a]);
    until("it is reached again", || a.peers.active_since(2).is_some()).await;
    until("messages arrive", || {
        a.peers.send(2, vec![append(1, 10), heartbeat(2)]);
        !numbers(&b, 3).is_empty() && !numbers(&b, 8).is_empty()
    })
    .await;
    a.stop().await;
    b.stop().await;
}

#[tokio::test]
async fn an_inbound_stream_ends_the_backoff() {
    let a = Node::start(CLUSTER, 1, 0);
    let b = Node::start(CLUSTER, 2, 0);
    // Nothing listens there, so the backoff grows.
    let (url, listener) = (b.url(), b.address.port());
    b.stop().await;
    a.peers.set_members(&[(1, vec![a.url()]), (2, vec![url])]);
    until("many attempts failed", || {
        a.member.record.lock().unreachable.len() >= 14
    })
    .await;
    let b = Node::start(CLUSTER, 2, listener);
    b.set_peers(&[&a]);
    until("a reaches b", || a.peers.active_since(2).is_some()).await;
    a.stop().await;
    b.stop().await;
}

#[tokio::test]
async fn another_url_is_tried_when_one_fails() {
    let (a, b) = (Node::start(CLUSTER, 1, 0), Node::start(CLUSTER, 2, 0));
    let dead = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let dead_url = format!("http://{}", dead.local_addr().unwrap());
    drop(dead);
    let urls = vec![dead_url.clone(), b.url()];
    a.peers.set_members(&[(1, vec![a.url()]), (2, urls)]);
    until("the second is used", || a.peers.active_since(2).is_some()).await;
    // Removing the dead URL does not disturb the one in use.
    a.peers
        .set_members(&[(1, vec![a.url()]), (2, vec![b.url()])]);
    a.peers.send(2, vec![heartbeat(1)]);
    until("the message arrives", || b.received() == 1).await;
    a.stop().await;
    b.stop().await;
}

#[tokio::test]
async fn a_member_that_lags_behind_a_move_uses_the_url_of_the_handshake() {
    let (a, b) = (Node::start(CLUSTER, 1, 0), Node::start(CLUSTER, 2, 0));
    let old = vec!["http://127.0.0.1:0".to_owned()];
    a.peers.set_members(&[(1, vec![a.url()]), (2, old.clone())]);
    b.set_peers(&[&a]);
    until("a reaches b", || a.peers.active_since(2).is_some()).await;
    // It replays further changes that still have the old URL.
    a.peers.set_members(&[(1, vec![a.url()]), (2, old)]);
    until("b receives a message", || {
        a.peers.send(2, vec![heartbeat(1)]);
        b.received() > 0
    })
    .await;
    a.stop().await;
    b.stop().await;
}

#[tokio::test]
async fn a_member_that_replays_an_old_url_keeps_the_url_of_the_handshake() {
    let (a, b) = pair().await;
    let old = vec!["http://127.0.0.1:0".to_owned()];
    a.peers.set_members(&[(1, vec![a.url()]), (2, old)]);
    // Lets the stream writers see the change.
    tokio::task::yield_now().await;
    until("b receives a message", || {
        a.peers.send(2, vec![heartbeat(1)]);
        b.received() > 0
    })
    .await;
    a.stop().await;
    b.stop().await;
}

#[tokio::test]
async fn a_peer_may_change_its_url() {
    let (a, b) = pair().await;
    let moved = Node::start(CLUSTER, 2, 0);
    a.peers
        .set_members(&[(1, vec![a.url()]), (2, vec![moved.url()])]);
    until("messages reach the new URL", || {
        a.peers.send(2, vec![append(1, 10), heartbeat(1)]);
        !numbers(&moved, 3).is_empty() && !numbers(&moved, 8).is_empty()
    })
    .await;
    // A change of URLs is not a failure.
    assert_eq!(
        a.metric(r#"etcd_network_disconnected_peers_total{Local="1",Remote="2"}"#),
        0.0
    );
    a.stop().await;
    b.stop().await;
    moved.stop().await;
}

#[tokio::test]
async fn a_restarted_attempt_to_reach_a_new_url_is_no_disconnection() {
    let (a, b) = pair().await;
    let silent = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", silent.local_addr().unwrap());
    a.peers.set_members(&[(1, vec![a.url()]), (2, vec![url])]);
    // One connection is for control messages, and one for log entries.
    let attempt = async || {
        [
            silent.accept().await.unwrap(),
            silent.accept().await.unwrap(),
        ]
    };
    let _first = attempt().await;

    let moved = Node::start(CLUSTER, 2, 0);
    moved.set_peers(&[&a]);
    let _second = attempt().await;
    assert_eq!(
        a.metric(r#"etcd_network_disconnected_peers_total{Local="1",Remote="2"}"#),
        0.0
    );
    a.stop().await;
    b.stop().await;
    moved.stop().await;
}

#[tokio::test]
async fn foreign_misdirected_and_removed_peers_are_rejected() {
    let a = Node::start(CLUSTER, 1, 0);
    let stranger = Node::start(0xc2, 2, 0);
    let misled = Node::start(CLUSTER, 3, 0);
    let removed_ids = Node::start(CLUSTER, 4, 0);
    a.member.removed_ids.lock().push(4);
    stranger.set_peers(&[&a]);
    removed_ids.set_peers(&[&a]);
    // It expects member 9 at the URL of member 1.
    misled
        .peers
        .set_members(&[(3, vec![misled.url()]), (9, vec![a.url()])]);
    until("the removed member is notified", || {
        removed_ids.member.record.lock().removed > 0
    })
    .await;
    until("all are refused", || {
        [&stranger, &misled, &removed_ids]
            .iter()
            .all(|node| !node.member.record.lock().unreachable.is_empty())
    })
    .await;
    for (node, to) in [(&stranger, 1), (&misled, 9), (&removed_ids, 1)] {
        node.peers.send(to, vec![append(1, 10), heartbeat(1)]);
        assert!(node.peers.active_since(to).is_none());
        assert!(node.peers.client(to).is_none());
    }
    // Retries deliver no messages either.
    for node in [&stranger, &misled, &removed_ids] {
        let tried = || node.member.record.lock().unreachable.len();
        let before = tried();
        until("it has tried again", || tried() >= before + 4).await;
    }
    assert_eq!(a.received(), 0);
    // The removal is reported once, despite retries.
    assert_eq!(removed_ids.member.record.lock().removed, 1);
    for node in [a, stranger, misled, removed_ids] {
        node.stop().await;
    }
}

#[tokio::test]
async fn streams_of_a_removed_member_end() {
    let (a, b) = pair().await;
    a.member.removed_ids.lock().push(2);
    a.peers.set_members(&[(1, vec![a.url()])]);
    assert!(a.peers.active_since(2).is_none());
    until("the removed member is notified", || {
        b.member.record.lock().removed > 0
    })
    .await;
    until("b knows", || b.peers.active_since(1).is_none()).await;
    b.peers.send(1, vec![heartbeat(1)]);
    a.peers.send(2, vec![heartbeat(1)]);
    let tried = || b.member.record.lock().unreachable.len();
    let before = tried();
    until("b has tried again", || tried() >= before + 4).await;
    assert_eq!((a.received(), b.received()), (0, 0));
    let text = a.metrics.render().unwrap();
    assert!(!text.contains(r#"etcd_network_active_peers{Local="1",Remote="2"}"#));
    a.stop().await;
    b.stop().await;
}

#[tokio::test]
async fn an_unknown_member_of_the_cluster_gets_a_link() {
    // a lags behind and does not know b, which has joined since.
    let (a, b) = (Node::start(CLUSTER, 1, 0), Node::start(CLUSTER, 2, 0));
    a.set_peers(&[]);
    b.set_peers(&[&a]);
    until("a finds the way back", || a.peers.active_since(2).is_some()).await;
    // A membership change that omits the remote keeps it; its removal does not.
    a.set_peers(&[]);
    assert!(a.peers.active_since(2).is_some());
    a.member.removed_ids.lock().push(2);
    a.set_peers(&[]);
    assert!(a.peers.active_since(2).is_none());
    a.stop().await;
    b.stop().await;
}

/// A member that takes connections and never reads from them, as a stopped process does.
async fn silent_listener() -> (TcpListener, String) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    (listener, url)
}

#[tokio::test]
async fn a_silent_peer_times_out() {
    let (silent_listener, url) = silent_listener().await;
    let a = Node::with_short_timeouts(1);
    a.peers.set_members(&[(1, vec![a.url()]), (2, vec![url])]);
    let first = silent_listener.accept().await.unwrap();
    // The connection times out and is redialled, though its socket stays open.
    let both = async {
        (
            silent_listener.accept().await.unwrap(),
            silent_listener.accept().await.unwrap(),
        )
    };
    tokio::time::timeout(DEADLINE, both).await.unwrap();
    assert!(a.peers.active_since(2).is_none());
    assert!(!a.member.record.lock().unreachable.is_empty());
    drop(first);
    a.stop().await;
}

#[tokio::test]
async fn garbage_on_the_port_is_harmless() {
    let (a, b) = pair().await;
    let preface = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
    let mut random = vec![0; 4096];
    getrandom::fill(&mut random).unwrap();
    let with_preface = [&preface[..], &random[..]].concat();
    let requests: [&[u8]; 5] = [
        b"GET / HTTP/1.1\r\n\r\n",
        b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03",
        &random,
        &with_preface,
        b"",
    ];
    for request in requests {
        let mut socket = TcpStream::connect(a.address).await.unwrap();
        socket.write_all(request).await.unwrap();
        socket.shutdown().await.unwrap();
        let mut response = Vec::new();
        let _ = tokio::time::timeout(DEADLINE, socket.read_to_end(&mut response))
            .await
            .unwrap();
    }
    // A call without handshake metadata.
    let url = crate::config::Url::parse(&a.url()).unwrap();
    let timeouts = settings(CLUSTER, 7, LONG_TIMEOUT).timeouts();
    let anonymous = Dialer::default()
        .dial(&url, timeouts, None, InlineExecutor::default())
        .await
        .unwrap();
    let status = anonymous
        .client
        .clone()
        .messages(futures::stream::pending())
        .await
        .unwrap_err();
    assert_eq!(
        (status.code(), status.message()),
        (Code::InvalidArgument, "invalid from")
    );
    b.peers.send(1, vec![append(5, 10)]);
    until("peers still communicate", || numbers(&a, 3) == [5]).await;
    a.stop().await;
    b.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 3)]
async fn heartbeats_pass_log_entries_that_are_stuck() {
    let (a, b) = pair().await;
    let (release, gate) = std::sync::mpsc::channel::<()>();
    *b.member.gate.lock() = Some(gate);
    const COUNT: u64 = 100;
    const LEN: usize = 1024 * 1024;
    // What does not fit into the queue is dropped, and Raft is notified.
    let failures = r#"etcd_network_peer_sent_failures_total{To="2"}"#;
    a.peers
        .send(2, (0..COUNT).map(|number| append(number, LEN)).collect());
    assert!(a.metric(failures) > 30.0);
    assert!(a.member.record.lock().unreachable.contains(&2));
    assert!(numbers(&b, 3).is_empty());
    a.peers.send(2, vec![heartbeat(1)]);
    until("the heartbeat arrives", || numbers(&b, 8) == [1]).await;
    assert!(numbers(&b, 3).is_empty());
    drop(release);
    until("entries flow again", || {
        a.peers.send(2, vec![append(COUNT, 10)]);
        numbers(&b, 3).contains(&COUNT)
    })
    .await;
    let received = numbers(&b, 3);
    assert!(received.is_sorted(), "{received:?}");
    a.stop().await;
    b.stop().await;
}

/// This runtime has one thread, so blocking it would stall the test.
#[tokio::test]
async fn a_blocked_append_thread_does_not_delay_heartbeats() {
    let (a, b) = pair().await;
    let (release, disk) = std::sync::mpsc::channel::<()>();
    *b.member.disk.lock() = Some(disk);
    until("entries arrive on the append thread", || {
        a.peers.send(2, vec![append(0, 10)]);
        b.member.disk.lock().is_none()
    })
    .await;
    a.peers.send(2, vec![append(1, 10), heartbeat(1)]);
    b.peers.send(1, vec![heartbeat(2)]);
    until("heartbeats arrive", || {
        numbers(&b, 8) == [1] && numbers(&a, 8) == [2]
    })
    .await;
    assert!(!numbers(&b, 3).contains(&1));
    drop(release);
    until("entries flow again", || {
        a.peers.send(2, vec![append(2, 10)]);
        numbers(&b, 3).contains(&2)
    })
    .await;
    a.stop().await;
    b.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 3)]
async fn a_peer_that_stops_reading_is_redialled() {
    let (a, b) = connected(Node::with_short_timeouts(1), Node::with_short_timeouts(2)).await;
    let (release, gate) = std::sync::mpsc::channel::<()>();
    *b.member.gate.lock() = Some(gate);
    for n in 0..60 {
        a.peers.send(2, vec![append(n, 1024 * 1024)]);
    }
    a.member.record.lock().unreachable.clear();
    until("the stream times out", || {
        !a.member.record.lock().unreachable.is_empty()
    })
    .await;
    drop(release);
    until("entries flow again", || {
        a.peers.send(2, vec![append(100, 10)]);
        numbers(&b, 3).contains(&100)
    })
    .await;
    a.stop().await;
    b.stop().await;
}

#[tokio::test]
async fn members_call_each_other() {
    let (a, b) = pair().await;
    let mut client = a.peers.client(2).unwrap();
    let request = pb::LeaseTimeToLiveRequest { id: 3, keys: true };
    let response = client
        .lease_time_to_live(request)
        .await
        .unwrap()
        .into_inner();
    assert_eq!((response.id, response.ttl, response.keys.len()), (3, 5, 1));
    let request = pb::MemberPromoteRequest { id: 4 };
    let status = client.promote(request).await.unwrap_err();
    assert_eq!(status.code(), Code::FailedPrecondition);
    assert!(status.message().starts_with("etcdserver: can only promote"));
    let status = client
        .hash_kv(pb::HashKvRequest { revision: 1 })
        .await
        .unwrap_err();
    assert_eq!(status.code(), Code::Unimplemented);
    let version = client
        .version(VersionRequest {})
        .await
        .unwrap()
        .into_inner();
    assert_eq!(
        (version.server.as_str(), version.cluster.as_str()),
        ("3.7.1", "3.7.0")
    );
    // A removed member's calls are rejected.
    b.member.removed_ids.lock().push(1);
    let request = pb::LeaseTimeToLiveRequest { id: 3, keys: true };
    let status = client.lease_time_to_live(request).await.unwrap_err();
    assert_eq!(
        Rejection::of(&status),
        Some((Rejection::Removed, "c1".into()))
    );
    a.stop().await;
    b.stop().await;
}

#[tokio::test]
async fn a_joining_member_can_fetch_the_member_list() {
    let a = Node::start(CLUSTER, 1, 0);
    a.member.removed_ids.lock().push(5);
    let url = crate::config::Url::parse(&a.url()).unwrap();
    let response = super::members(&Dialer::default(), &url, DEADLINE)
        .await
        .unwrap();
    assert_eq!(
        (response.cluster_id, response.member_id, response.removed),
        (CLUSTER, 1, vec![5])
    );
    assert_eq!(
        (response.members[0].id, response.members[0].is_learner),
        (9, true)
    );
    a.stop().await;
    let error = super::members(&Dialer::default(), &url, DEADLINE)
        .await
        .unwrap_err();
    assert!(matches!(error, RemoteClusterError::Dial(_)), "{error}");
    let (_silent_listener, url) = silent_listener().await;
    let url = crate::config::Url::parse(&url).unwrap();
    let error = super::members(&Dialer::default(), &url, Duration::from_millis(50))
        .await
        .unwrap_err();
    assert!(matches!(error, RemoteClusterError::Timeout(_)), "{error}");
}

#[tokio::test]
async fn concurrent_renewals_are_batched() {
    let (a, b) = pair().await;
    let renew = |id| a.peers.renew(2, id);
    b.member.holds_renewals.send_replace(true);
    let release = async {
        until("the first call arrives", || {
            !b.member.record.lock().renewals.is_empty()
        })
        .await;
        b.member.holds_renewals.send_replace(false);
    };
    let all = futures::future::join_all((1..=500).map(renew));
    let (all, ()) = tokio::join!(all, release);
    for (id, ttl) in (1..=500).zip(all) {
        assert_eq!(ttl.unwrap(), id * 10);
    }
    let calls = b.member.record.lock().renewals.clone();
    assert_eq!(calls.iter().sum::<usize>(), 500);
    assert!(calls.len() <= 16, "{calls:?}");
    assert_eq!(a.peers.renew(2, 40_404).await.unwrap(), 0);
    let status = a.peers.renew(2, -1).await.unwrap_err();
    assert_eq!(
        (status.code(), status.message()),
        (Code::Unknown, "etcdserver: not leader")
    );
    assert_eq!(
        a.peers.renew(3, 1).await.unwrap_err().code(),
        Code::Unavailable
    );
    a.stop().await;
    b.stop().await;
}

#[tokio::test]
async fn a_snapshot_is_streamed() {
    let (a, b) = pair().await;
    // More than all windows and channels hold, so each side waits for the other.
    a.peers.send_snapshot(2, Bytes::from_static(&[0; 12]));
    let sent = |node: &Node| node.member.record.lock().snapshots_sent.clone();
    until("it is sent", || sent(&a) == [(2, true)]).await;
    {
        let record = b.member.record.lock();
        let (from, frames) = &record.snapshots[0];
        assert_eq!(*from, 1);
        let heads: Vec<u8> = frames.iter().map(|frame| frame[0]).collect();
        assert_eq!(heads, (0..12).collect::<Vec<u8>>());
        assert!(frames.iter().all(|frame| frame.len() == 1024 * 1024));
    }
    // The receiver fails in the middle of the transfer.
    a.peers.send_snapshot(2, Bytes::from_static(&[0; 100]));
    until("it failed", || sent(&a) == [(2, true), (2, false)]).await;
    assert_eq!(b.member.record.lock().snapshots.len(), 1);
    // An unknown peer.
    a.peers.send_snapshot(9, Bytes::new());
    until("that failed, too", || sent(&a).len() == 3).await;
    assert_eq!(sent(&a)[2], (9, false));
    assert_eq!(
        a.metric(r#"etcd_network_snapshot_send_success{To="2"}"#),
        1.0
    );
    assert_eq!(
        a.metric(r#"etcd_network_snapshot_send_failures{To="2"}"#),
        1.0
    );
    assert_eq!(
        a.metric(r#"etcd_network_snapshot_send_inflights_total{To="2"}"#),
        0.0
    );
    let received = |name: &str| {
        b.metric(&format!(
            r#"etcd_network_snapshot_receive_{name}{{From="1"}}"#
        ))
    };
    until("both ends are done", || received("inflights_total") == 0.0).await;
    assert_eq!((received("success"), received("failures")), (1.0, 1.0));
    a.stop().await;
    b.stop().await;
}

#[tokio::test]
async fn a_snapshot_ends_with_its_receiver() {
    let (a, b) = pair().await;
    let (release, gate) = std::sync::mpsc::channel::<()>();
    *b.member.stuck.lock() = Some(gate);
    a.peers.send_snapshot(2, Bytes::from_static(&[0; 200]));
    until("the transfer starts", || {
        a.metric(r#"etcd_network_peer_sent_bytes_total{To="2"}"#) > 2e6
    })
    .await;
    // The receiver reads nothing, so backpressure limits the bytes sent.
    assert!(a.metric(r#"etcd_network_peer_sent_bytes_total{To="2"}"#) < 64e6);
    b.stop.send_replace(true);
    until("it failed", || {
        a.member.record.lock().snapshots_sent == [(2, false)]
    })
    .await;
    drop(release);
    a.stop().await;
    b.stop().await;
}

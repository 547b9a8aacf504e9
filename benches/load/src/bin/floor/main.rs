//! `floor`: a no-op etcd server that stores nothing, as a lower bound for benchmarks.
//!
//! It implements as much of etcd's API as the generator needs to put, get and watch, on unmodified tonic. Run in place
//! of a store (`load table --ours target/release/floor`), it shows how much of a result is the cost of gRPC.
//!
//! In a cluster the first member leads, and [replicates](relay) each put to the others. With `--durable` every member
//! [writes a sector](log) per put. Nothing is batched, so both are lower bounds only for a single client.

mod log;
mod relay;

use std::net::SocketAddr;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, OnceLock};

use anyhow::Context as _;
use axum::Router;
use axum::routing::get;
use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::{BoxStream, StreamExt as _, select};
use proto::etcdserverpb as pb;
use proto::mvccpb::{Event, KeyValue};
use tokio::sync::broadcast;
use tokio_stream::wrappers::BroadcastStream;
use tonic::service::Routes;
use tonic::transport::Server;
use tonic::transport::server::TcpIncoming;
use tonic::{Request, Response, Status, Streaming};

use self::log::Log;
use self::relay::{Follower, Followers};

#[global_allocator]
static ALLOCATOR: allocator::Jemalloc = allocator::Jemalloc;

/// Events that a watcher may be behind.
const EVENTS_MAX: usize = 1 << 14;
/// Members are numbered from here in the order of `--initial-cluster`.
const LEADER: u64 = 1;

const ABSENT: &str = "not implemented by the floor server";

/// Unimplemented RPCs, in the form that `async_trait` generates.
macro_rules! absent {
    ($($method:ident($request:ty) -> $response:ty;)*) => {$(
        fn $method<'s, 'f>(
            &'s self,
            _: Request<$request>,
        ) -> BoxFuture<'f, Result<Response<$response>, Status>>
        where
            's: 'f,
            Self: 'f,
        {
            Box::pin(async { Err(Status::unimplemented(ABSENT)) })
        }
    )*};
}
use absent;

struct Floor {
    member: u64,
    followers: Followers,
    log: Option<Log>,
    revision: AtomicI64,
    /// The first value that was put, which is returned for every key.
    value: OnceLock<Bytes>,
    events: broadcast::Sender<(i64, KeyValue)>,
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    allocator::start_background_thread();
    let address: SocketAddr = flag("--listen-client-urls=http://")?.parse()?;
    let peer_address: SocketAddr = flag("--listen-peer-urls=http://")?.parse()?;
    let (name, cluster) = (flag("--name=")?, flag("--initial-cluster=")?);
    let members = cluster.split(',').filter_map(|one| one.split_once('='));
    let (names, urls): (Vec<&str>, Vec<&str>) = members.unzip();
    let index = names.iter().position(|one| *one == name);
    let member = LEADER + index.context("--name is not in --initial-cluster")? as u64;
    let floor = Arc::new(Floor {
        member,
        followers: match member {
            LEADER => Followers::connect(&urls[1..]).await?,
            _ => Followers::default(),
        },
        log: match flag("--durable") {
            Ok(_) => Some(Log::create(flag("--data-dir=")?.as_ref())?),
            Err(_) => None,
        },
        revision: AtomicI64::new(1),
        value: OnceLock::new(),
        events: broadcast::Sender::new(EVENTS_MAX),
    });
    if member != LEADER {
        let follower = proto::peer::peer_server::PeerServer::new(Follower(floor.clone()));
        let incoming = TcpIncoming::bind(peer_address)?.with_nodelay(Some(true));
        tokio::spawn(Server::builder().serve_with_incoming(follower, incoming));
    }
    let http = Router::new()
        .route("/readyz", get(|| async { "ok" }))
        .route("/version", get(|| async { r#"{"floor":"tonic"}"# }));
    let routes = Routes::from(http)
        .add_service(pb::kv_server::KvServer::from_arc(floor.clone()))
        .add_service(pb::watch_server::WatchServer::from_arc(floor.clone()))
        .add_service(pb::maintenance_server::MaintenanceServer::from_arc(floor));
    let mut server = Server::builder().accept_http1(true);
    Ok(server.add_routes(routes).serve(address).await?)
}

/// The rest of the argument that starts with `start`. Other etcd flags are ignored.
fn flag(start: &str) -> anyhow::Result<String> {
    std::env::args()
        .find_map(|argument| argument.strip_prefix(start).map(str::to_owned))
        .with_context(|| format!("{start}... is missing"))
}

impl Floor {
    fn header(&self, revision: i64) -> Option<pb::ResponseHeader> {
        Some(pb::ResponseHeader {
            cluster_id: 1,
            member_id: self.member,
            revision,
            raft_term: 1,
        })
    }

    fn now(&self) -> i64 {
        self.revision.load(Ordering::Relaxed)
    }

    /// Makes a put durable, if that is enabled.
    fn keep(&self) -> Result<(), Status> {
        Ok(self.log.as_ref().map_or(Ok(()), Log::append)?)
    }

    /// Notifies watchers of a put and returns its revision.
    fn put(&self, key: Bytes, value: Bytes) -> i64 {
        let revision = self.revision.fetch_add(1, Ordering::Relaxed) + 1;
        self.value.get_or_init(|| value.clone());
        let kv = KeyValue {
            key,
            value,
            create_revision: revision,
            mod_revision: revision,
            version: 1,
            lease: 0,
        };
        // There may be no watcher.
        let _ = self.events.send((revision, kv));
        revision
    }
}

#[tonic::async_trait]
impl pb::kv_server::Kv for Floor {
    async fn range(
        &self,
        request: Request<pb::RangeRequest>,
    ) -> Result<Response<pb::RangeResponse>, Status> {
        let revision = self.now();
        let request = request.into_inner();
        // A range has as many keys as there were puts.
        let count = if request.range_end.is_empty() {
            1
        } else {
            revision - 1
        };
        let pairs = if request.limit > 0 {
            request.limit.min(count)
        } else {
            count
        };
        let kv = KeyValue {
            key: request.key,
            value: self.value.get().cloned().unwrap_or_default(),
            create_revision: revision,
            mod_revision: revision,
            version: 1,
            lease: 0,
        };
        Ok(Response::new(pb::RangeResponse {
            header: self.header(revision),
            kvs: vec![kv; pairs as usize],
            more: pairs < count,
            count,
        }))
    }

    type RangeStreamStream = BoxStream<'static, Result<pb::RangeStreamResponse, Status>>;

    absent! {
        range_stream(pb::RangeRequest) -> Self::RangeStreamStream;
        delete_range(pb::DeleteRangeRequest) -> pb::DeleteRangeResponse;
        compact(pb::CompactionRequest) -> pb::CompactionResponse;
    }

    async fn put(
        &self,
        request: Request<pb::PutRequest>,
    ) -> Result<Response<pb::PutResponse>, Status> {
        let pb::PutRequest { key, value, .. } = request.into_inner();
        let revision = self.put(key, value.clone());
        self.followers.send(revision.cast_unsigned(), &value).await;
        self.keep()?;
        self.followers.quorum(revision.cast_unsigned()).await;
        Ok(Response::new(pb::PutResponse {
            header: self.header(revision),
            prev_kv: None,
        }))
    }

    /// Only puts: the generator fills a store with them.
    async fn txn(
        &self,
        request: Request<pb::TxnRequest>,
    ) -> Result<Response<pb::TxnResponse>, Status> {
        let mut revision = self.now();
        let mut responses = Vec::new();
        for operation in request.into_inner().success {
            let Some(pb::request_op::Request::RequestPut(put)) = operation.request else {
                return Err(Status::unimplemented(ABSENT));
            };
            revision = self.put(put.key, put.value);
            responses.push(pb::ResponseOp {
                response: Some(pb::response_op::Response::ResponsePut(
                    pb::PutResponse::default(),
                )),
            });
        }
        Ok(Response::new(pb::TxnResponse {
            header: self.header(revision),
            succeeded: true,
            responses,
        }))
    }
}

#[tonic::async_trait]
impl pb::watch_server::Watch for Floor {
    type WatchStream = BoxStream<'static, Result<pb::WatchResponse, Status>>;

    /// Every watcher receives every put.
    async fn watch(
        &self,
        request: Request<Streaming<pb::WatchRequest>>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let header = self.header(self.now());
        let created = request.into_inner().map(move |request| {
            request.map(|_| pb::WatchResponse {
                header,
                created: true,
                ..pb::WatchResponse::default()
            })
        });
        let events = BroadcastStream::new(self.events.subscribe()).map(move |event| {
            let (revision, kv) = event.map_err(|lost| Status::data_loss(lost.to_string()))?;
            let header = header.map(|header| pb::ResponseHeader { revision, ..header });
            let event = Event {
                kv: Some(kv),
                ..Event::default()
            };
            Ok(pb::WatchResponse {
                header,
                events: vec![event],
                ..pb::WatchResponse::default()
            })
        });
        Ok(Response::new(select(created, events).boxed()))
    }
}

#[tonic::async_trait]
impl pb::maintenance_server::Maintenance for Floor {
    type SnapshotStream = BoxStream<'static, Result<pb::SnapshotResponse, Status>>;

    absent! {
        alarm(pb::AlarmRequest) -> pb::AlarmResponse;
        defragment(pb::DefragmentRequest) -> pb::DefragmentResponse;
        hash(pb::HashRequest) -> pb::HashResponse;
        hash_kv(pb::HashKvRequest) -> pb::HashKvResponse;
        snapshot(pb::SnapshotRequest) -> Self::SnapshotStream;
        move_leader(pb::MoveLeaderRequest) -> pb::MoveLeaderResponse;
        downgrade(pb::DowngradeRequest) -> pb::DowngradeResponse;
    }

    async fn status(
        &self,
        _: Request<pb::StatusRequest>,
    ) -> Result<Response<pb::StatusResponse>, Status> {
        Ok(Response::new(pb::StatusResponse {
            header: self.header(self.now()),
            leader: LEADER,
            raft_term: 1,
            ..pb::StatusResponse::default()
        }))
    }
}

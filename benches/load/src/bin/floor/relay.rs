//! Minimal quorum replication of the `floor` server: each put is streamed to every follower, which acknowledges it.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::{BoxStream, StreamExt as _};
use proto::etcdserverpb as pb;
use proto::peer::peer_client::PeerClient;
use proto::peer::{self, MessageBatch, Receipt};
use tokio::sync::{mpsc, watch};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};

use crate::{ABSENT, Floor, absent};

/// The retry interval for a member that is still starting.
const RETRY: Duration = Duration::from_millis(5);
/// Puts that wait to be sent to one member; with more, their clients wait.
const WAITING_MAX: usize = 1024;

/// The leader's connections to the other members.
#[derive(Default)]
pub(crate) struct Followers {
    streams: Vec<mpsc::Sender<MessageBatch>>,
    /// The last revision that each has acknowledged.
    acknowledged: watch::Sender<Vec<u64>>,
}

impl Followers {
    /// Waits until all are connected.
    pub(crate) async fn connect(urls: &[&str]) -> anyhow::Result<Self> {
        let acknowledged = watch::Sender::new(vec![0; urls.len()]);
        let mut streams = Vec::new();
        for (at, url) in urls.iter().enumerate() {
            let mut client = loop {
                match PeerClient::connect(url.to_string()).await {
                    Ok(client) => break client,
                    Err(_) => tokio::time::sleep(RETRY).await,
                }
            };
            let (stream, batches) = mpsc::channel(WAITING_MAX);
            let receipts = client.messages(ReceiverStream::new(batches));
            let (mut receipts, acknowledged) = (receipts.await?.into_inner(), acknowledged.clone());
            tokio::spawn(async move {
                while let Ok(Some(receipt)) = receipts.message().await {
                    acknowledged.send_modify(|all| all[at] = all[at].max(receipt.probe));
                }
            });
            streams.push(stream);
        }
        Ok(Self {
            streams,
            acknowledged,
        })
    }

    /// Queues a value for every follower.
    pub(crate) async fn send(&self, revision: u64, value: &Bytes) {
        for stream in &self.streams {
            let batch = MessageBatch {
                messages: vec![value.clone()],
                probe: revision,
            };
            // A dead follower simply never acknowledges.
            let _ = stream.send(batch).await;
        }
        if !self.streams.is_empty() {
            tokio::task::yield_now().await;
        }
    }

    /// Waits until a majority, including the leader, has acknowledged `revision`.
    pub(crate) async fn quorum(&self, revision: u64) {
        let enough = self.streams.len().div_ceil(2);
        if enough > 0 {
            let have = |all: &Vec<u64>| all.iter().filter(|last| **last >= revision).count();
            let mut acknowledged = self.acknowledged.subscribe();
            let _ = acknowledged.wait_for(|all| have(all) >= enough).await;
        }
    }
}

/// The follower's peer service.
pub(crate) struct Follower(pub(crate) Arc<Floor>);

#[tonic::async_trait]
impl peer::peer_server::Peer for Follower {
    type MessagesStream = BoxStream<'static, Result<Receipt, Status>>;
    type SnapshotStream = BoxStream<'static, Result<peer::SnapshotFrame, Status>>;

    async fn messages(
        &self,
        request: Request<Streaming<MessageBatch>>,
    ) -> Result<Response<Self::MessagesStream>, Status> {
        let floor = self.0.clone();
        let receipts = request.into_inner().map(move |batch| {
            let probe = batch?.probe;
            floor.keep()?;
            Ok(Receipt {
                probe,
                ..Receipt::default()
            })
        });
        Ok(Response::new(receipts.boxed()))
    }

    absent! {
        snapshot(Streaming<peer::SnapshotFrame>) -> Self::SnapshotStream;
        lease_renew(peer::LeaseRenewRequest) -> peer::LeaseRenewResponse;
        lease_time_to_live(pb::LeaseTimeToLiveRequest) -> pb::LeaseTimeToLiveResponse;
        promote(pb::MemberPromoteRequest) -> pb::MemberPromoteResponse;
        hash_kv(pb::HashKvRequest) -> pb::HashKvResponse;
        members(peer::MembersRequest) -> peer::MembersResponse;
        version(peer::VersionRequest) -> peer::VersionResponse;
    }
}

//! One client's watch, keep-alive and election streams, which stay open while the cluster is administered.

use std::fmt::Debug;

use proto::etcdserverpb as pb;
use proto::etcdserverpb::lease_client::LeaseClient;
use proto::etcdserverpb::watch_client::WatchClient;
use proto::etcdserverpb::watch_request::RequestUnion;
use proto::v3electionpb::election_client::ElectionClient;
use proto::v3electionpb::{LeaderRequest, LeaderResponse};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::Channel;
use tonic::{Response, Status, Streaming};

use super::send::{text, with};

/// The watched key, which also leads the election, and its lease.
pub(super) const KEY: &str = "app/election/7";
pub(super) const LEASE: i64 = 7;
const RENEWAL: pb::LeaseKeepAliveRequest = pb::LeaseKeepAliveRequest { id: LEASE };

/// The responses of a stream, or why it has ended.
struct Responses<T>(Result<Response<Streaming<T>>, Status>);

impl<T: Debug> Responses<T> {
    async fn next(&mut self) -> String {
        let next = match &mut self.0 {
            Ok(stream) => tokio::time::timeout(harness::DEADLINE, stream.get_mut().message())
                .await
                .unwrap(),
            Err(status) => Err(status.clone()),
        };
        let next = next.and_then(|message| message.ok_or_else(|| Status::ok("ended")));
        if let Err(status) = &next {
            self.0 = Err(status.clone());
        }
        text(next.map(Response::new))
    }
}

pub(super) struct OpenStreams {
    watch_requests: mpsc::Sender<pb::WatchRequest>,
    watch: Responses<pb::WatchResponse>,
    /// Whether the watch of [`KEY`] was permitted.
    is_watching: bool,
    renewals: mpsc::Sender<pb::LeaseKeepAliveRequest>,
    renewed: Responses<pb::LeaseKeepAliveResponse>,
    leaders: Responses<LeaderResponse>,
}

impl OpenStreams {
    /// Opens the streams, and returns their first responses.
    pub(super) async fn open(channel: &Channel, token: Option<&str>) -> (Self, Vec<String>) {
        let (watch_requests, queued) = mpsc::channel(1);
        watch_requests.send(create(KEY)).await.unwrap();
        let watch = WatchClient::new(channel.clone())
            .watch(with(token, ReceiverStream::new(queued)))
            .await;
        let (renewals, queued) = mpsc::channel(1);
        renewals.send(RENEWAL).await.unwrap();
        let renewed = LeaseClient::new(channel.clone())
            .lease_keep_alive(with(token, ReceiverStream::new(queued)))
            .await;
        let name = "app/election".into();
        let leaders = ElectionClient::new(channel.clone())
            .observe(with(token, LeaderRequest { name }))
            .await;
        let mut watch = Responses(watch);
        let created = watch.next().await;
        let mut streams = Self {
            watch_requests,
            watch,
            is_watching: created.contains("canceled: false"),
            renewals,
            renewed: Responses(renewed),
            leaders: Responses(leaders),
        };
        let first = vec![
            created,
            streams.renewed.next().await,
            streams.leaders.next().await,
        ];
        // With authentication etcd ends an election's stream after its first response; Pintle keeps it open.
        if token.is_some() {
            streams.leaders = Responses(Err(Status::cancelled("not compared")));
        }
        (streams, first)
    }

    /// Reads the events of a put of [`KEY`], if there was one, and sends a new request on each stream.
    pub(super) async fn probe(&mut self, was_put: bool) -> Vec<String> {
        let mut seen = Vec::new();
        if was_put && self.is_watching {
            seen.push(self.watch.next().await);
        }
        if was_put {
            seen.push(self.leaders.next().await);
        }
        // A stream that has ended takes no requests, and repeats its status.
        let _ = self.watch_requests.try_send(create("app/quiet"));
        let _ = self.renewals.try_send(RENEWAL);
        seen.extend([self.watch.next().await, self.renewed.next().await]);
        seen
    }
}

fn create(key: &'static str) -> pb::WatchRequest {
    let request = pb::WatchCreateRequest {
        key: key.into(),
        ..Default::default()
    };
    pb::WatchRequest {
        request_union: Some(RequestUnion::CreateRequest(request)),
    }
}

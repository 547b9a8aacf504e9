//! A raw watch stream that checks its invariants on every response.
//!
//! All watched keys begin with [`PREFIX`], nothing else is written, and each write has its own revision. So a watch is
//! free of gaps, duplicates and reordering exactly if its events have consecutive revisions.

use std::time::Duration;

use harness::DEADLINE;
use proto::etcdserverpb as pb;
use proto::etcdserverpb::watch_client::WatchClient;
use proto::etcdserverpb::watch_request::RequestUnion;
use proto::mvccpb::Event;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Streaming;
use tonic::transport::Channel;

use super::writers::PREFIX;

/// The capacity of the request queue, for creates and some progress requests.
const REQUESTS: usize = 64;
/// The watch ID of a response for all watches of a stream.
const ALL: i64 = -1;

/// One stream with some watches.
pub(super) struct WatchStream {
    requests: mpsc::Sender<pb::WatchRequest>,
    responses: Streaming<pb::WatchResponse>,
    /// Each watch's start revision.
    starts: Vec<i64>,
    /// Each watch's events.
    pub(super) events: Vec<Vec<Event>>,
    /// The revision that each watch has reached, by events or progress notifications.
    pub(super) received: Vec<i64>,
    /// The compact revision, if a watch was canceled as compacted.
    pub(super) compacted: Option<i64>,
    /// The number of progress notifications.
    pub(super) notifications: usize,
}

impl WatchStream {
    /// Opens a stream with one watch per start revision, and waits until all are created.
    pub(super) async fn all(to: &Channel, starts: &[i64]) -> WatchStream {
        let (requests, queue) = mpsc::channel(REQUESTS);
        for (id, start) in (1_i64..).zip(starts) {
            let create = pb::WatchCreateRequest {
                key: PREFIX.into(),
                range_end: "w0".into(),
                start_revision: *start,
                watch_id: id,
                progress_notify: true,
                ..Default::default()
            };
            let request = RequestUnion::CreateRequest(create);
            requests.send(request_of(request)).await.unwrap();
        }
        // A response may hold all that was missed.
        let client = WatchClient::new(to.clone());
        let mut client = client.max_decoding_message_size(usize::MAX);
        let stream = client.watch(ReceiverStream::new(queue));
        let responses = stream.await.unwrap().into_inner();
        let mut watch_stream = WatchStream {
            requests,
            responses,
            // An empty store is at revision 1 already.
            starts: starts.iter().map(|start| *start.max(&2)).collect(),
            events: vec![Vec::new(); starts.len()],
            received: starts.iter().map(|start| *start.max(&2) - 1).collect(),
            compacted: None,
            notifications: 0,
        };
        for _ in starts {
            while !watch_stream.next().await.created {}
        }
        watch_stream
    }

    /// Requests a progress notification. The request may be dropped.
    pub(super) fn request_progress(&self) {
        let request = RequestUnion::ProgressRequest(pb::WatchProgressRequest {});
        let _ = self.requests.try_send(request_of(request));
    }

    /// Reads until every watch has reached `revision`, or one is canceled.
    pub(super) async fn until(&mut self, revision: i64) {
        while self.compacted.is_none() && self.received.iter().any(|received| *received < revision)
        {
            self.next().await;
        }
    }

    /// Reads until one watch has reached `revision`.
    pub(super) async fn until_of(&mut self, watch: usize, revision: i64) {
        while self.compacted.is_none() && self.received[watch] < revision {
            self.next().await;
        }
    }

    /// Reads for a while.
    pub(super) async fn read_for(&mut self, time: Duration) {
        let reading = async {
            loop {
                self.next().await;
            }
        };
        // The timeout cancels only the wait for the next response.
        let _: Result<(), _> = tokio::time::timeout(time, reading).await;
    }

    /// Reads one response and checks the invariants.
    pub(super) async fn next(&mut self) -> pb::WatchResponse {
        let message = tokio::time::timeout(DEADLINE, self.responses.message()).await;
        let message = message.unwrap_or_else(|_| panic!("timed out, {}", self.describe()));
        let response = message.unwrap().expect("the stream is open");
        let revision = response.header.as_ref().unwrap().revision;
        if response.created {
            return response;
        }
        if response.canceled {
            assert!(response.compact_revision > 0, "ended: {response:?}");
            self.compacted = Some(response.compact_revision);
            return response;
        }
        if response.events.is_empty() {
            self.notifications += 1;
            for watch in 0..self.starts.len() {
                if response.watch_id == ALL || response.watch_id == watch_id(watch) {
                    self.check_progress(watch, revision);
                }
            }
            return response;
        }
        let watch = usize::try_from(response.watch_id - 1).unwrap();
        for event in &response.events {
            let at = event.kv.as_ref().unwrap().mod_revision;
            let next = self.received[watch] + 1;
            assert_eq!(at, next, "watch {watch} got {event:?}; {}", self.describe());
            self.received[watch] = at;
        }
        self.events[watch].extend(response.events.iter().cloned());
        response
    }

    /// Checks a progress notification: all events up to `revision` must have been sent. A watch that starts later has
    /// none.
    fn check_progress(&self, watch: usize, revision: i64) {
        let received = self.received[watch];
        let future = received < self.starts[watch] && revision < self.starts[watch];
        assert!(
            received == revision || future,
            "watch {watch} reported progress up to {revision}; {}",
            self.describe()
        );
    }

    fn describe(&self) -> String {
        format!("started at {:?}, reached {:?}", self.starts, self.received)
    }
}

fn watch_id(watch: usize) -> i64 {
    i64::try_from(watch).unwrap() + 1
}

fn request_of(union: RequestUnion) -> pb::WatchRequest {
    pb::WatchRequest {
        request_union: Some(union),
    }
}

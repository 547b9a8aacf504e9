//! The Watch gRPC service: a bidirectional stream of create, cancel and progress requests, and of event responses.

use std::collections::HashMap;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt as _;
use prost::Message;
use proto::encoded::{self, WatchResponse};
use proto::etcdserverpb as pb;
use proto::etcdserverpb::watch_create_request::FilterType;
use proto::etcdserverpb::watch_request::RequestUnion;
use tokio::time::{Instant, MissedTickBehavior};
use tonic::{Request, Response, Status, Streaming};

use super::credentials::Credentials;
use super::inline_stream::{InlineStream, Outbox};
use super::leaderless::Guarded;
use super::{Member, status};
use crate::poll_gate::PollGate;
use crate::receive_budget::Share;
use crate::watch::{Spec, Stream, Update};

/// The ID in responses that concern no watch.
const NO_WATCH: i64 = -1;
/// About what a watch takes besides its keys.
const WATCH_BYTES: usize = 512;
/// Progress intervals get random jitter of up to the interval divided by this, so that streams that start together do
/// not report together.
const JITTER_DIVISOR: u64 = 10;

pub(super) struct Service(pub(super) Arc<Member>);

#[tonic::async_trait]
impl encoded::watch_server::Watch for Service {
    /// While its client does not read, the session is not polled, and its watches become unsynced.
    type WatchStream = Guarded<InlineStream<WatchResponse>>;

    async fn watch(
        &self,
        request: Request<Streaming<pb::WatchRequest>>,
    ) -> Result<Response<Self::WatchStream>, Status> {
        let by = self.0.lasting_credentials(&request);
        let (metadata, _, requests) = request.into_parts();
        let responses = InlineStream::new(|outbox| {
            let session = Session {
                by,
                member: self.0.clone(),
                stream: Stream::new(self.0.hub.clone()),
                watches: HashMap::new(),
                share: self.0.room.watches.share(),
                bytes: 0,
                outbox,
            };
            session.run(requests)
        });
        Ok(Response::new(self.0.guard(&metadata, responses)))
    }
}

/// A watch's delivery options.
#[derive(Clone, Copy)]
struct WatchOptions {
    fragment: bool,
    progress: bool,
    /// Nothing was sent since the last progress report was due.
    is_quiet: bool,
    /// What it has taken of the budget.
    bytes: usize,
}

struct Session {
    /// The client's credentials, checked when a watch is created.
    by: Credentials,
    member: Arc<Member>,
    stream: Stream,
    watches: HashMap<i64, WatchOptions>,
    share: Share,
    /// The sum of the watches' bytes.
    bytes: usize,
    outbox: Outbox<WatchResponse>,
}

/// A session's inputs other than events.
enum Control {
    /// The client's next request; `None` after a half-close.
    Request(Option<Result<pb::WatchRequest, Status>>),
    ProgressDue,
}

impl Session {
    async fn run(mut self, mut requests: Streaming<pb::WatchRequest>) {
        let period = jittered(self.member.limits.progress_interval);
        let mut progress = tokio::time::interval_at(Instant::now() + period, period);
        progress.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut is_open = true;
        let mut gate = PollGate::default();
        loop {
            let control = poll_fn(|context| {
                gate.poll(context, |context| match progress.poll_tick(context) {
                    Poll::Ready(_) => Poll::Ready(Control::ProgressDue),
                    Poll::Pending if is_open => {
                        requests.poll_next_unpin(context).map(Control::Request)
                    }
                    Poll::Pending => Poll::Pending,
                })
            });
            tokio::select! {
                control = control => match control {
                    Control::Request(Some(Ok(request))) => self.requested(request).await,
                    // A client that half-closes may keep receiving.
                    Control::Request(None) => is_open = false,
                    // The client has disconnected.
                    Control::Request(Some(Err(_))) => return,
                    Control::ProgressDue => self.report_progress().await,
                },
                update = self.stream.next() => match update {
                    Ok(update) => self.updated(update).await,
                    Err(error) => return self.outbox.send(Err(error.into())).await,
                },
            }
        }
    }

    async fn requested(&mut self, request: pb::WatchRequest) {
        match request.request_union {
            Some(RequestUnion::CreateRequest(request)) => self.create(request).await,
            Some(RequestUnion::CancelRequest(request)) => self.cancel(request.watch_id).await,
            Some(RequestUnion::ProgressRequest(_)) => self.progress_requested().await,
            // etcd ignores an empty request.
            None => {}
        }
    }

    async fn create(&mut self, request: pb::WatchCreateRequest) {
        if request.start_revision < 0 {
            return self.reject(status::compacted().message().to_owned()).await;
        }
        let options = WatchOptions {
            fragment: request.fragment,
            progress: request.progress_notify,
            is_quiet: true,
            bytes: WATCH_BYTES + 2 * (request.key.len() + request.range_end.len()),
        };
        let id = request.watch_id;
        let spec = spec(request);
        if let Err(rejected) = self.may_watch(&spec).await {
            // etcd reports the whole error here, in grpc-go's format.
            let (code, text) = (rejected.code(), rejected.message());
            return self
                .reject(format!("rpc error: code = {code:?} desc = {text}"))
                .await;
        }
        if !self.share.hold(self.bytes + options.bytes) {
            let why =
                "etcdserver: too many requests: watches may take an eighth of the member's memory";
            return self.reject(why.to_owned()).await;
        }
        match self.stream.create(id, spec) {
            Err(error) => {
                self.share.hold(self.bytes);
                self.reject(error.to_string()).await
            }
            Ok((watch_id, revision)) => {
                self.bytes += options.bytes;
                self.watches.insert(watch_id, options);
                let header = self.member.header(revision);
                self.send(pb::WatchResponse {
                    header,
                    watch_id,
                    created: true,
                    ..Default::default()
                })
                .await
            }
        }
    }

    async fn may_watch(&self, spec: &Spec) -> Result<(), Status> {
        let caller = self.member.caller(&self.by).await?;
        let state = self.member.state.read();
        Ok(state.auth.may_read(&caller, &spec.key, &spec.range_end)?)
    }

    async fn reject(&mut self, cancel_reason: String) {
        self.send(pb::WatchResponse {
            header: self.member.header_now(),
            watch_id: NO_WATCH,
            created: true,
            canceled: true,
            cancel_reason,
            ..Default::default()
        })
        .await
    }

    async fn cancel(&mut self, watch_id: i64) {
        if !self.stream.cancel(watch_id) {
            return;
        }
        self.bytes -= self.watches.remove(&watch_id).map_or(0, |it| it.bytes);
        self.share.hold(self.bytes);
        let header = self.member.header_now();
        self.send(pb::WatchResponse {
            header,
            watch_id,
            canceled: true,
            ..Default::default()
        })
        .await
    }

    /// Handles a progress request. Pending events are sent first, so that the notification covers them.
    async fn progress_requested(&mut self) {
        while let Ok(Some(update)) = self.stream.try_next().await {
            self.updated(update).await;
        }
        if let Some(revision) = self.stream.progress() {
            self.send_progress(NO_WATCH, revision).await;
        }
    }

    async fn report_progress(&mut self) {
        let due: Vec<i64> = self
            .watches
            .iter()
            .filter(|(_, m)| m.progress && m.is_quiet)
            .map(|(id, _)| *id)
            .collect();
        for watch_id in due {
            if let Some(revision) = self.stream.progress_of(&[watch_id]) {
                self.send_progress(watch_id, revision).await;
            }
        }
        self.watches
            .values_mut()
            .for_each(|options| options.is_quiet = true);
    }

    async fn send_progress(&mut self, watch_id: i64, revision: i64) {
        let header = self.member.header(revision);
        self.send(pb::WatchResponse {
            header,
            watch_id,
            ..Default::default()
        })
        .await
    }

    async fn updated(&mut self, update: Update) {
        match update {
            Update::Compacted {
                watch_id,
                compact_revision,
            } => {
                // It keeps its ID and its memory until the client cancels it.
                self.watches
                    .entry(watch_id)
                    .and_modify(|it| it.progress = false);
                // etcd sends this one without a revision, and without a reason.
                let header = self.member.header(0);
                self.send(pb::WatchResponse {
                    header,
                    watch_id,
                    canceled: true,
                    compact_revision,
                    ..Default::default()
                })
                .await
            }
            Update::Events {
                watch_id,
                revision,
                events,
            } => {
                let Some(options) = self.watches.get_mut(&watch_id) else {
                    return;
                };
                options.is_quiet = false;
                let fragment = options.fragment;
                let header = self.member.header(revision);
                let head = pb::WatchResponse {
                    header,
                    watch_id,
                    ..Default::default()
                };
                let response = WatchResponse { head, events };
                if !fragment {
                    return self.outbox.send(Ok(response)).await;
                }
                for piece in fragments(response, self.member.limits.request_bytes_max) {
                    self.outbox.send(Ok(piece)).await;
                }
            }
        }
    }

    /// A response without events.
    async fn send(&mut self, head: pb::WatchResponse) {
        let events = Vec::new();
        self.outbox.send(Ok(WatchResponse { head, events })).await;
    }
}

fn spec(request: pb::WatchCreateRequest) -> Spec {
    let has = |filter: FilterType| request.filters.contains(&(filter as i32));
    Spec {
        no_put: has(FilterType::Noput),
        no_delete: has(FilterType::Nodelete),
        // An empty key means the smallest key.
        key: if request.key.is_empty() {
            Bytes::from_static(b"\0")
        } else {
            request.key
        },
        range_end: request.range_end,
        start_revision: request.start_revision,
        prev_kv: request.prev_kv,
    }
}

/// Splits a response into fragments below `bytes_max`, or of a single event. All but the last have `fragment` set.
fn fragments(response: WatchResponse, bytes_max: usize) -> Vec<WatchResponse> {
    if response.encoded_len() < bytes_max || response.events.len() < 2 {
        return vec![response];
    }
    let shell = WatchResponse {
        head: pb::WatchResponse {
            fragment: true,
            ..response.head
        },
        events: Vec::new(),
    };
    let shell_len = shell.encoded_len();
    let mut pieces = Vec::new();
    let mut piece = shell.clone();
    let mut len = shell_len;
    for event in response.events {
        let added = event.size();
        if !piece.events.is_empty() && len + added >= bytes_max {
            pieces.push(std::mem::replace(&mut piece, shell.clone()));
            len = shell_len;
        }
        len += added;
        piece.events.push(event);
    }
    piece.head.fragment = false;
    pieces.push(piece);
    pieces
}

fn jittered(interval: Duration) -> Duration {
    let part = interval.as_millis() as u64 / JITTER_DIVISOR;
    let random = getrandom::u64().unwrap_or(0);
    interval + Duration::from_millis(random.checked_rem(part).unwrap_or(0))
}

#[cfg(test)]
mod tests;

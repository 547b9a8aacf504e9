//! A resumable watch: after a failover it continues from the revision after the last one it delivered.

use std::io;

use proto::etcdserverpb as pb;
use proto::etcdserverpb::watch_request::RequestUnion;
use thiserror::Error;
use tonic::Status;

use super::failover::{Call, PROBE_INTERVAL_MAX, Policy, Retry};
use super::transport::{Bidi, Transport};
use super::{Client, method, status};

/// An item yielded by a watch.
pub(crate) enum Event {
    /// Events, a progress notification, or a cancellation by the server.
    Response(pb::WatchResponse),
    /// The watch could not be created or resumed.
    Closed(Closed),
}

/// Why a watch was closed.
#[derive(Debug, Error)]
pub(crate) enum Closed {
    /// The server's `cancel_reason` for a create request.
    #[error("{0}")]
    Rejected(String),
    #[error("{}", status::text(.0))]
    Failed(#[from] Status),
}

/// A watch that survives failovers.
pub(crate) struct Watch {
    client: Client,
    state: State,
}

impl Watch {
    /// A watch that starts with its first [`Watch::next`].
    pub(crate) fn new(client: Client, create: pb::WatchCreateRequest) -> Self {
        let state = State {
            create,
            stream: None,
            wants_progress: false,
            rejection: None,
        };
        Self { client, state }
    }

    /// Requests a progress notification, which is a response without events.
    pub(crate) fn request_progress(&mut self) {
        self.state.wants_progress = true;
        if let Some(stream) = &self.state.stream {
            stream.send(progress_request());
        }
    }

    /// Returns the next item. Cancel safe.
    pub(crate) async fn next(&mut self) -> Event {
        let policy = Policy {
            retry: Retry::Forever,
            probe_after: PROBE_INTERVAL_MAX,
            ..Policy::of(&method::WATCH, None)
        };
        let unlogged = &mut io::sink();
        let next = self.client.run(&mut self.state, policy, unlogged).await;
        next.unwrap_or_else(|why| {
            Event::Closed(match self.state.rejection.take() {
                Some(reason) if reason.ends_with(why.message()) => Closed::Rejected(reason),
                _ => Closed::Failed(why),
            })
        })
    }
}

struct State {
    /// The request that resumes the watch.
    create: pb::WatchCreateRequest,
    stream: Option<Bidi<pb::WatchRequest, pb::WatchResponse>>,
    /// A progress request is unanswered, and is repeated on a new stream.
    wants_progress: bool,
    /// The last `cancel_reason` that was passed on as a status, to be reported verbatim if it is final.
    rejection: Option<String>,
}

impl Call for State {
    type Output = Event;

    async fn attempt(&mut self, transport: Transport) -> Result<Event, Status> {
        let stream = match &mut self.stream {
            Some(stream) => stream,
            None => {
                let create = wrap(RequestUnion::CreateRequest(self.create.clone()));
                let stream = transport.bidi(&method::WATCH, create).await?;
                if self.wants_progress {
                    stream.send(progress_request());
                }
                self.stream.insert(stream)
            }
        };
        loop {
            let response = stream.receive().await?;
            if response.canceled {
                return match status::of_cancel_reason(&response.cancel_reason) {
                    Some(why) => {
                        self.rejection = Some(response.cancel_reason);
                        Err(why)
                    }
                    None if response.created => {
                        Ok(Event::Closed(Closed::Rejected(response.cancel_reason)))
                    }
                    None => Ok(Event::Response(response)),
                };
            }
            advance(&mut self.create, &response);
            if !response.created {
                self.wants_progress &= !is_progress(&response);
                return Ok(Event::Response(response));
            }
        }
    }

    fn reset(&mut self) {
        self.stream = None;
    }
}

/// Why the server ended a watch.
pub(crate) fn reason(response: &pb::WatchResponse) -> String {
    if response.compact_revision != 0 {
        return "etcdserver: mvcc: required revision has been compacted".to_owned();
    }
    if response.cancel_reason.is_empty() {
        return "etcdserver: mvcc: required revision is a future revision".to_owned();
    }
    status::text(&Status::failed_precondition(&response.cancel_reason))
}

/// Returns whether a response is only a progress notification.
pub(crate) fn is_progress(response: &pb::WatchResponse) -> bool {
    response.events.is_empty()
        && !response.canceled
        && !response.created
        && response.compact_revision == 0
        && response.header.as_ref().is_some_and(|h| h.revision != 0)
}

/// Records the revision from which a new stream would resume.
fn advance(create: &mut pb::WatchCreateRequest, response: &pb::WatchResponse) {
    let current = response.header.as_ref().map_or(0, |h| h.revision);
    match response.events.last().and_then(|e| e.kv.as_ref()) {
        Some(kv) => create.start_revision = kv.mod_revision + 1,
        None if response.created && create.start_revision != 0 => {}
        None => create.start_revision = create.start_revision.max(current + 1),
    }
}

fn progress_request() -> pb::WatchRequest {
    wrap(RequestUnion::ProgressRequest(pb::WatchProgressRequest {}))
}

fn wrap(union: RequestUnion) -> pb::WatchRequest {
    pb::WatchRequest {
        request_union: Some(union),
    }
}

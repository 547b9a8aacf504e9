//! The etcd watch stream that feeds the watch cache, and progress notification requests on it.

mod transitions;

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use proto::etcdserverpb::watch_request::RequestUnion;
use proto::etcdserverpb::{WatchCreateRequest, WatchProgressRequest, WatchRequest, WatchResponse};
use proto::mvccpb::event::EventType;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

use super::store::stored;
use super::{Encryption, Store, StoreError, Stored};
pub(crate) use transitions::{Transition, Transitions};

/// The maximum of queued requests on one stream: the create request and progress requests.
const REQUESTS_MAX: usize = 16;
/// The store ignores requests for progress until it has sent all changes, so they are repeated.
const PROGRESS_REQUEST_INTERVAL: Duration = Duration::from_millis(20);

/// A key was written or deleted.
#[derive(Clone, Debug)]
pub enum Change {
    /// The key was put.
    Put(Stored),
    /// The key was deleted.
    Delete {
        /// The full key, including the prefix.
        key: Bytes,
        /// The revision of the deletion.
        revision: i64,
    },
}

/// One response of a watch stream.
#[derive(Clone, Debug)]
pub struct WatchBatch {
    /// The changes, in the order of their revisions.
    pub changes: Vec<Change>,
    /// All changes up to this revision have been delivered.
    pub revision: i64,
}

/// A stream of the changes under a prefix.
pub struct Watching {
    requests: mpsc::Sender<WatchRequest>,
    responses: tonic::Streaming<WatchResponse>,
    encryption: Option<Arc<Encryption>>,
}

/// A handle for requesting progress notifications on a watch stream. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct ProgressRequester(mpsc::Sender<WatchRequest>);

impl ProgressRequester {
    /// Requests a progress notification on the stream. Requests beyond the queue's capacity are coalesced.
    pub(crate) fn request_progress(&self) {
        let request = RequestUnion::ProgressRequest(WatchProgressRequest {});
        let _ = self.0.try_send(WatchRequest {
            request_union: Some(request),
        });
    }

    /// Requests a progress notification after each `interval` in which `next` has not completed.
    async fn until<T>(self, interval: Duration, next: impl Future<Output = T>) -> T {
        let mut next = pin!(next);
        loop {
            match tokio::time::timeout(interval, &mut next).await {
                Ok(output) => return output,
                Err(_) => self.request_progress(),
            }
        }
    }
}

impl Store {
    /// Watches the keys in `start..end`, from `revision`.
    ///
    /// # Errors
    /// The store cannot be reached.
    pub async fn watch(
        &self,
        start: &[u8],
        end: &[u8],
        revision: i64,
    ) -> Result<Watching, StoreError> {
        let create = WatchCreateRequest {
            key: Bytes::copy_from_slice(start),
            range_end: Bytes::copy_from_slice(end),
            start_revision: revision,
            progress_notify: true,
            ..WatchCreateRequest::default()
        };
        self.open_watch(create, http::Extensions::new()).await
    }

    /// The extensions are for the transport.
    async fn open_watch(
        &self,
        create: WatchCreateRequest,
        extensions: http::Extensions,
    ) -> Result<Watching, StoreError> {
        let (requests, waiting) = mpsc::channel(REQUESTS_MAX);
        let create = WatchRequest {
            request_union: Some(RequestUnion::CreateRequest(create)),
        };
        requests
            .try_send(create)
            .map_err(|_| StoreError::Other("failed to send the watch create request".to_owned()))?;
        let mut request = tonic::Request::new(ReceiverStream::new(waiting));
        *request.extensions_mut() = extensions;
        let responses = self.watch.clone().watch(request).await?.into_inner();
        Ok(Watching {
            requests,
            responses,
            encryption: self.encryption().cloned(),
        })
    }
}

impl Watching {
    /// Returns a handle for requesting progress notifications.
    #[must_use]
    pub(crate) fn progress_requester(&self) -> ProgressRequester {
        ProgressRequester(self.requests.clone())
    }

    /// Returns the next batch of changes.
    ///
    /// # Errors
    /// The stream has ended: its start revision was compacted, or the store is unavailable.
    pub async fn next(&mut self) -> Result<WatchBatch, StoreError> {
        let response = self.response().await?;
        let revision = delivered(&response);
        let mut changes: Vec<Change> = response.events.into_iter().filter_map(change).collect();
        for change in &mut changes {
            if let (Some(encryption), Change::Put(put)) = (&self.encryption, change) {
                encryption.decrypt(&put.key, &mut put.value).await;
            }
        }
        Ok(WatchBatch { changes, revision })
    }

    /// As [`Watching::next`], but soon returns an empty batch if the store has no further changes.
    pub(crate) async fn next_or_progress(&mut self) -> Result<WatchBatch, StoreError> {
        let requester = self.progress_requester();
        requester
            .until(PROGRESS_REQUEST_INTERVAL, self.next())
            .await
    }

    async fn response(&mut self) -> Result<WatchResponse, StoreError> {
        loop {
            let response = self.responses.message().await?;
            let Some(response) = response else {
                return Err(StoreError::Unavailable(
                    "watch stream closed by the store".to_owned(),
                ));
            };
            if response.compact_revision > 0 {
                return Err(StoreError::Compacted);
            }
            if response.canceled {
                return Err(StoreError::Unavailable(response.cancel_reason));
            }
            if !response.created {
                return Ok(response);
            }
        }
    }
}

/// The revision up to which a response has delivered all changes. That of its header may be ahead of its events.
fn delivered(response: &WatchResponse) -> i64 {
    match response.events.last().and_then(|event| event.kv.as_ref()) {
        Some(last) => last.mod_revision,
        None => response.header.as_ref().map_or(0, |header| header.revision),
    }
}

impl Change {
    pub(crate) fn key(&self) -> &Bytes {
        let (Self::Put(Stored { key, .. }) | Self::Delete { key, .. }) = self;
        key
    }

    /// Returns the revision of the change.
    #[must_use]
    pub fn revision(&self) -> i64 {
        match self {
            Self::Put(stored) => stored.revision,
            Self::Delete { revision, .. } => *revision,
        }
    }
}

fn change(event: proto::mvccpb::Event) -> Option<Change> {
    let kind = event.r#type();
    let kv = event.kv?;
    Some(match kind {
        EventType::Put => Change::Put(stored(kv)),
        EventType::Delete => Change::Delete {
            key: kv.key,
            revision: kv.mod_revision,
        },
    })
}

//! The etcd watch stream that feeds the watch cache, and progress notification requests on it.

use std::sync::Arc;

use bytes::Bytes;
use proto::etcdserverpb::watch_request::RequestUnion;
use proto::etcdserverpb::{WatchCreateRequest, WatchProgressRequest, WatchRequest, WatchResponse};
use proto::mvccpb::event::EventType;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

use super::{Encryption, Store, StoreError, Stored};

/// The maximum of queued requests on one stream: the create request and progress requests.
const REQUESTS_MAX: usize = 16;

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
pub struct ProgressRequester(mpsc::Sender<WatchRequest>);

impl ProgressRequester {
    /// Requests a progress notification on the stream. Requests beyond the queue's capacity are coalesced.
    pub fn request_progress(&self) {
        let request = RequestUnion::ProgressRequest(WatchProgressRequest {});
        let _ = self.0.try_send(WatchRequest {
            request_union: Some(request),
        });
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
        let (requests, waiting) = mpsc::channel(REQUESTS_MAX);
        let create = RequestUnion::CreateRequest(WatchCreateRequest {
            key: Bytes::copy_from_slice(start),
            range_end: Bytes::copy_from_slice(end),
            start_revision: revision,
            progress_notify: true,
            ..WatchCreateRequest::default()
        });
        let create = WatchRequest {
            request_union: Some(create),
        };
        requests
            .try_send(create)
            .map_err(|_| StoreError::Other("failed to send the watch create request".to_owned()))?;
        let mut client = self.watch.clone();
        let responses = client
            .watch(ReceiverStream::new(waiting))
            .await?
            .into_inner();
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
    pub fn progress_requester(&self) -> ProgressRequester {
        ProgressRequester(self.requests.clone())
    }

    /// Returns the next batch of changes.
    ///
    /// # Errors
    /// The stream has ended: its start revision was compacted, or the store is unavailable.
    pub async fn next(&mut self) -> Result<WatchBatch, StoreError> {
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
            if response.created {
                continue;
            }
            let revision = response.header.map_or(0, |header| header.revision);
            let mut changes: Vec<Change> = response.events.into_iter().filter_map(change).collect();
            for change in &mut changes {
                if let (Some(encryption), Change::Put(put)) = (&self.encryption, change) {
                    encryption.decrypt(&put.key, &mut put.value).await;
                }
            }
            // The header's revision may be ahead of the events delivered so far.
            let last = changes.last().map(Change::revision);
            return Ok(WatchBatch {
                revision: last.unwrap_or(revision),
                changes,
            });
        }
    }
}

impl Change {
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
        EventType::Put => Change::Put(Stored {
            key: kv.key,
            value: kv.value,
            revision: kv.mod_revision,
            lease: kv.lease,
        }),
        EventType::Delete => Change::Delete {
            key: kv.key,
            revision: kv.mod_revision,
        },
    })
}

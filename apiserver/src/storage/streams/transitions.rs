//! A watch of the store for one client of the API. Each change comes with the value that it has replaced.

use std::time::Duration;

use bytes::Bytes;
use proto::etcdserverpb::WatchCreateRequest;
use proto::mvccpb::Event;
use proto::mvccpb::event::EventType;

use super::{Watching, delivered};
use crate::storage::keys::after_prefix;
use crate::storage::route::ForClient;
use crate::storage::store::stored;
use crate::storage::{Store, StoreError, Stored};

/// Keeps the revision of an idle watch ahead of compactions, for its bookmarks and reconnects.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);
const RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// A change of one key. At least one of its states is set.
pub(crate) struct Transition {
    pub(crate) revision: i64,
    pub(crate) before: Option<Stored>,
    pub(crate) after: Option<Stored>,
}

/// Follows the keys with a prefix, also over interruptions.
pub(crate) struct Transitions {
    store: Store,
    prefix: Bytes,
    /// All changes up to this revision have been returned.
    pub(crate) revision: i64,
    watching: Option<Watching>,
}

impl Transitions {
    pub(crate) fn after(store: Store, prefix: Bytes, revision: i64) -> Self {
        Self {
            store,
            prefix,
            revision,
            watching: None,
        }
    }

    /// Waits for changes, or for a later revision without any. Returns `None` if the next ones are compacted.
    pub(crate) async fn next(&mut self) -> Option<Vec<Transition>> {
        loop {
            match self.try_next().await {
                Ok(transitions) => return Some(transitions),
                Err(StoreError::Compacted) => return None,
                // The watch cache warns of an unreachable store.
                Err(error) => {
                    tracing::debug!(prefix = ?self.prefix, %error, "failed to watch the store");
                }
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    async fn try_next(&mut self) -> Result<Vec<Transition>, StoreError> {
        let mut watching = match self.watching.take() {
            Some(watching) => watching,
            None => open(&self.store, &self.prefix, self.revision).await?,
        };
        let requester = watching.progress_requester();
        let response = requester
            .until(PROGRESS_INTERVAL, watching.response())
            .await?;
        let revision = delivered(&response);
        let mut transitions = Vec::new();
        for event in response.events {
            let mut transition = Transition::of(event)?;
            if let Some(encryption) = &watching.encryption {
                for state in transition.before.iter_mut().chain(&mut transition.after) {
                    encryption.decrypt(&state.key, &mut state.value).await;
                }
            }
            transitions.push(transition);
        }
        self.revision = self.revision.max(revision);
        self.watching = Some(watching);
        Ok(transitions)
    }
}

impl Transition {
    fn of(event: Event) -> Result<Self, StoreError> {
        let is_put = event.r#type() == EventType::Put;
        let pair = event.kv.unwrap_or_default();
        let is_creation = is_put && pair.create_revision == pair.mod_revision;
        // The store leaves out a previous value that is compacted.
        if !is_creation && event.prev_kv.is_none() {
            return Err(StoreError::Compacted);
        }
        Ok(Self {
            revision: pair.mod_revision,
            before: event.prev_kv.map(stored),
            after: is_put.then(|| stored(pair)),
        })
    }
}

async fn open(store: &Store, prefix: &Bytes, revision: i64) -> Result<Watching, StoreError> {
    let create = WatchCreateRequest {
        key: prefix.clone(),
        range_end: after_prefix(prefix).into(),
        start_revision: revision.saturating_add(1),
        prev_kv: true,
        ..WatchCreateRequest::default()
    };
    let mut extensions = http::Extensions::new();
    extensions.insert(ForClient);
    store.open_watch(create, extensions).await
}

//! Batched writes of a namespace's ResourceQuotas.
//!
//! ```text
//! the namespace's queue:  read, edit 1 │ edit 2 │ edit 3 │ write │ read, edit 4 │ edit 5 │ write
//! ```
//!
//! The first request reads the quotas and queues their write, so all requests that wait by then share it. The write is
//! a task of its own, and completes even if that request is cancelled.

use std::collections::HashSet;

use serde_json::Value;
use tokio::sync::watch;

use super::keys::after_prefix;
use super::{Queues, Store, StoreError, Stored, encoding};

const RESOURCE: &str = "resourcequotas";

/// The open batch of each namespace.
#[derive(Debug, Default)]
pub(crate) struct QuotaBatches(Queues<Option<Batch>>);

/// The UIDs of the changed quotas that were not written, because someone else had changed one.
type Unwritten = HashSet<String>;

#[derive(Debug)]
struct Batch {
    /// Each quota as it was read.
    read: Vec<(Stored, Value)>,
    /// In the same order.
    edited: Vec<Value>,
    outcome: watch::Sender<Option<Result<Unwritten, StoreError>>>,
}

impl QuotaBatches {
    /// Lets `edit` change the current quotas of a namespace, and waits for their write.
    pub(crate) async fn edit<T>(
        &self,
        store: &Store,
        prefix: &str,
        namespace: &str,
        edit: impl FnOnce(&mut [Value]) -> T,
    ) -> Result<(T, Unwritten), StoreError> {
        let queue = self.0.of(namespace);
        let mut open = queue.lock().await;
        if open.is_none() {
            let start = format!("{prefix}{RESOURCE}/{namespace}/");
            *open = Some(Batch::read(store, start.as_bytes()).await?);
            let queue = queue.clone();
            let store = store.clone();
            tokio::spawn(async move {
                let mut open = queue.lock().await;
                if let Some(mut batch) = open.take() {
                    let outcome = batch.write(&store).await;
                    batch.outcome.send_replace(Some(outcome));
                }
            });
        }
        let batch = open.as_mut().expect("a batch is open");
        let result = edit(&mut batch.edited);
        let mut outcome = batch.outcome.subscribe();
        drop(open);
        let outcome = outcome.wait_for(Option::is_some).await;
        match outcome.ok().and_then(|it| it.clone()) {
            Some(unwritten) => Ok((result, unwritten?)),
            None => Err(StoreError::Unavailable(
                "the write of a quota was cancelled".to_owned(),
            )),
        }
    }
}

impl Batch {
    async fn read(store: &Store, start: &[u8]) -> Result<Self, StoreError> {
        let page = store.list(start, &after_prefix(start), 0, 0).await?;
        let mut read = Vec::new();
        for stored in page.items {
            let quota = encoding::decode_stored(RESOURCE, &stored);
            let quota = quota.map_err(|error| StoreError::Other(error.to_string()))?;
            read.push((stored, quota));
        }
        Ok(Self {
            edited: read.iter().map(|(_, quota)| quota.clone()).collect(),
            read,
            outcome: watch::Sender::new(None),
        })
    }

    /// Writes in key order and stops at a conflict, so that two servers do not each take the rest of another quota.
    async fn write(&mut self, store: &Store) -> Result<Unwritten, StoreError> {
        let mut unwritten = Unwritten::new();
        for ((stored, before), quota) in self.read.iter().zip(&mut self.edited) {
            if *quota == *before {
                continue;
            }
            if unwritten.is_empty() {
                let value = encoding::encode(quota, true);
                let value = value.map_err(|error| StoreError::Other(error.to_string()))?;
                let outcome = store.update(&stored.key, stored.revision, value, stored.lease);
                if outcome.await?.is_ok() {
                    continue;
                }
            }
            unwritten.insert(crate::object::metadata_str(quota, "uid").to_owned());
        }
        Ok(unwritten)
    }
}

//! The highest resource version among the objects of a resource.
//!
//! A watcher in this process that has reached it has seen every creation and update so far. That orders the events of
//! two watches without a list.

use std::sync::Arc;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use parking_lot::Mutex;

use super::Server;
use crate::cache::{Object, Snapshot};
use crate::storage::StoreError;

impl Server {
    /// Returns a function that reads the highest resource version in a folder of the store, such as `networkpolicies`,
    /// consistently. It is 0 if the folder is empty.
    pub fn newest_version(
        &self,
        folder: &'static str,
    ) -> impl Fn() -> BoxFuture<'static, Result<i64, StoreError>> + Send + Sync + use<> {
        let cache = self.cache.clone();
        let last = Arc::<Mutex<Option<(Snapshot, i64)>>>::default();
        move || {
            let cache = cache.clone();
            let last = last.clone();
            let reading = async move {
                cache.catch_up().await?;
                let current = cache.snapshot(folder);
                let mut last = last.lock();
                last.take_if(|(snapshot, _)| !snapshot.is_same(&current));
                let (_, newest) = last.get_or_insert_with(|| {
                    let newest = current.range("", "").map(Object::revision).max();
                    (current, newest.unwrap_or_default())
                });
                Ok(*newest)
            };
            reading.boxed()
        }
    }
}

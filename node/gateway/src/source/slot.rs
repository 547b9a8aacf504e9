//! Informers that start when they are first needed.

use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use addons::informer::{Changes, Informer, in_process};
use kube::api::{ApiResource, DynamicObject, GroupVersionKind, ListParams};
use kube::runtime::watcher::Config;
use kube::{Api, Client, Resource};
use reconcile::informer::{Key, Store};
use serde::de::DeserializeOwned;

use crate::GROUP;

/// After this time without a first list, a custom kind is checked for whether it can be listed at all.
const SYNC_TIMEOUT: Duration = Duration::from_secs(5);

/// An informer that may not have been started.
pub(super) struct Slot<T>(Option<Informer<T>>);

impl<T> Default for Slot<T> {
    fn default() -> Self {
        Self(None)
    }
}

impl<T: PartialEq + Send + Sync + 'static> Slot<T> {
    /// Starts it if needed, and then waits for its first list. A table without it would replace a complete one that a
    /// daemon still serves.
    pub(super) async fn ensure<K>(
        &mut self,
        (changes, client): (&Changes, &Client),
        config: Config,
        extract: fn(K) -> T,
    ) where
        K: Resource<DynamicType = ()> + Clone + DeserializeOwned + Debug + Send + Sync + 'static,
    {
        self.ensure_with(|| changes.watch(Api::all(client.clone()), config, extract))
            .await;
    }

    pub(super) async fn ensure_with(&mut self, start: impl FnOnce() -> Informer<T>) {
        if self.0.is_none() {
            self.0.insert(start()).synced().await;
        }
    }

    /// The same for a kind of Gateway API, which counts as empty while its CRD is missing or broken.
    pub(super) async fn ensure_custom(
        &mut self,
        (changes, client): (&Changes, &Client),
        (version, plural): (&str, &str),
        extract: fn(DynamicObject) -> T,
    ) {
        if self.0.is_some() {
            return;
        }
        let api = custom(client, version, plural);
        let informer = self
            .0
            .insert(changes.watch(api.clone(), in_process(), extract));
        while tokio::time::timeout(SYNC_TIMEOUT, informer.synced())
            .await
            .is_err()
        {
            let listed = api.list(&ListParams::default().limit(1)).await;
            if matches!(listed, Err(kube::Error::Api(status)) if ![429, 503, 504].contains(&status.code))
            {
                return;
            }
        }
    }

    /// Whether it has been started, and has not had its first list.
    pub(super) fn is_pending(&self) -> bool {
        self.0.as_ref().is_some_and(|it| !it.is_synced())
    }

    /// Whether it has been started, and does not have an object.
    pub(super) fn lacks(&self, key: &Key) -> bool {
        self.0.as_ref().is_some_and(|it| it.get(key).is_none())
    }

    pub(super) fn values(&self) -> impl Iterator<Item = T>
    where
        T: Clone,
    {
        self.all::<Vec<_>>().into_iter().map(|it| T::clone(&it.1))
    }

    pub(super) fn take_dirty(&self) -> bool {
        self.0.as_ref().is_some_and(Informer::take_dirty)
    }

    pub(super) fn all<C: FromIterator<(Key, Arc<T>)>>(&self) -> C {
        self.0.as_deref().into_iter().flat_map(Store::all).collect()
    }
}

pub(crate) fn custom(client: &Client, version: &str, plural: &str) -> Api<DynamicObject> {
    let kind = GroupVersionKind::gvk(GROUP, version, "");
    Api::all_with(
        client.clone(),
        &ApiResource::from_gvk_with_plural(&kind, plural),
    )
}

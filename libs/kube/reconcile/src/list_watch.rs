//! The list-watch loop behind every informer, including the controllers' shared informers.
//!
//! After an interruption the server may run on a restored store, where the last resource version lies in the future or
//! belongs to another history; Kubernetes accepts a watch from it all the same. So an interrupted watch is resumed only
//! with a resume token, which Pintle's API server sends and verifies (`docs/contribute/watches.md`). Without a token, a watch is
//! continued only if the server ended it at the requested timeout, and any other end starts a new list. A watch that
//! outlasts its timeout has a dead connection.
//!
//! Objects are decoded one by one, so one that cannot be decoded does not affect the others.

pub mod json;
mod source;
#[cfg(test)]
mod tests;

use kube::Resource;
use kube::api::Api;
use kube::core::ObjectMeta;
use kube::runtime::watcher::Config;
use serde::de::DeserializeOwned;

use crate::decode;
use source::{Sink, Source};

/// What a list or a watch reports.
#[derive(Debug)]
pub enum Event<K> {
    /// A list is about to be requested. It supersedes everything reported so far, even at a lower version.
    ListStarted,
    /// The list is complete at this resource version. Objects not reported since it started no longer exist.
    ListDone(String),
    /// An object was listed, added or modified.
    Applied(K),
    /// As `Applied`, for an object that cannot be decoded. It exists and must not be treated as deleted. Only
    /// name, namespace, UID, resource version and owners are set.
    Undecodable(ObjectMeta),
    /// An object was deleted. The same fields are set.
    Deleted(ObjectMeta),
}

/// Lists and watches for as long as it is polled, retrying all failures with backoff. The selectors, page size,
/// timeout and bookmarks of `config` apply; lists are always consistent reads.
pub async fn run<K>(api: Api<K>, config: Config, handle: impl FnMut(Event<K>))
where
    K: Resource + DeserializeOwned,
{
    run_with(api, config, ManagedFields::Keep, handle).await;
}

/// Whether objects are reported with `metadata.managedFields`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ManagedFields {
    /// They are decoded.
    Keep,
    /// They are skipped, which halves the cost of a pod.
    Drop,
}

/// As [`run`], with a choice of what is decoded.
pub async fn run_with<K>(
    api: Api<K>,
    config: Config,
    managed_fields: ManagedFields,
    handle: impl FnMut(Event<K>),
) where
    K: Resource + DeserializeOwned,
{
    let path = api.resource_url().to_owned();
    let mut source = Source::new(
        api.into_client(),
        path,
        config,
        K::metadata_api(),
        managed_fields,
    );
    let mut decoder = Decoder {
        managed_fields,
        handle,
        kind: std::marker::PhantomData,
    };
    loop {
        let input = source.read().await;
        source.report(input, &mut decoder);
    }
}

/// The only part of the loop that is compiled for each kind and handler.
struct Decoder<K, F> {
    managed_fields: ManagedFields,
    handle: F,
    kind: std::marker::PhantomData<fn(K)>,
}

impl<K: Resource + DeserializeOwned, F: FnMut(Event<K>)> Sink for Decoder<K, F> {
    fn apply(&mut self, object: &str) -> serde_json::Result<Option<String>> {
        let object: K = match self.managed_fields {
            ManagedFields::Keep => decode::object(object),
            ManagedFields::Drop => decode::without_managed_fields(object),
        }?;
        let version = object.meta().resource_version.clone();
        (self.handle)(Event::Applied(object));
        Ok(version)
    }

    fn notify(&mut self, event: Event<std::convert::Infallible>) {
        (self.handle)(match event {
            Event::ListStarted => Event::ListStarted,
            Event::ListDone(version) => Event::ListDone(version),
            Event::Undecodable(metadata) => Event::Undecodable(metadata),
            Event::Deleted(metadata) => Event::Deleted(metadata),
        });
    }
}

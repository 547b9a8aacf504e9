//! Fills a mirror: from a list-watch, or with objects that arrive in another way.

use std::sync::Arc;

use kube::Api;
use kube::core::ObjectMeta;
use kube::runtime::watcher::Config;
use tokio::sync::watch;

use super::mirror::{Mirror, Object};
use crate::informer::Key;
use crate::list_watch::{self, Event, ManagedFields};

/// The writing side of a [`Collection`](super::Collection).
pub struct Writer {
    pub(super) api: Api<Object>,
    pub(super) config: Config,
    pub(super) managed_fields: ManagedFields,
    pub(super) mirror: watch::Sender<Mirror>,
}

impl Writer {
    /// Lists and watches the collection for as long as it is polled. After that, [`Self::replace`] must come first.
    pub async fn list_and_watch(&self) {
        let api = self.api.clone();
        let config = self.config.clone();
        list_watch::run_with(api, config, self.managed_fields, |event| self.apply(event)).await;
    }

    /// Replaces all objects in one step.
    pub fn replace(&self, objects: impl IntoIterator<Item = Arc<str>>) {
        self.apply(Event::ListStarted);
        for json in objects {
            self.put(json);
        }
        self.apply(Event::ListDone(String::new()));
    }

    /// Adds or updates an object, given as one line of JSON.
    pub fn put(&self, json: Arc<str>) {
        match Object::parse(json) {
            Ok(object) => self.apply(Event::Applied(object)),
            Err(error) => {
                let collection = self.api.resource_url();
                tracing::warn!(collection, %error, "failed to decode an object");
            }
        }
    }

    /// Removes an object.
    pub fn delete(&self, key: Key) {
        self.apply(Event::Deleted(ObjectMeta {
            namespace: Some(key.namespace).filter(|namespace| !namespace.is_empty()),
            name: Some(key.name),
            ..ObjectMeta::default()
        }));
    }

    fn apply(&self, event: Event<Object>) {
        self.mirror.send_if_modified(|mirror| mirror.apply(event));
    }
}

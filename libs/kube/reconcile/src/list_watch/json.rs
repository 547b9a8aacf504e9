//! A list-watch whose handler decodes the objects itself, so that it can skip objects or parts of them.

use std::convert::Infallible;
use std::sync::Arc;

use kube::Client;
use kube::runtime::watcher::Config;

use super::source::{Sink, Source};
use super::{Event, ManagedFields};

/// Receives the events of [`run`].
pub trait Handler: Send + Sync {
    /// Handles an object that was listed, added or modified, and returns its resource version.
    ///
    /// # Errors
    ///
    /// If it cannot be decoded. That is logged, and [`Event::Undecodable`] follows.
    fn apply(&self, json: &str) -> serde_json::Result<String>;

    /// Handles any other event.
    fn notify(&self, event: Event<Infallible>);

    /// Whether the handler reads `metadata.managedFields`. If not, they may be `null`.
    fn managed_fields(&self) -> ManagedFields {
        ManagedFields::Keep
    }
}

/// As [`super::run`], for the collection at `path`.
pub async fn run(client: Client, path: String, config: Config, mut handler: Arc<dyn Handler>) {
    let mut source = Source::new(client, path, config, false, handler.managed_fields());
    loop {
        let input = source.read().await;
        source.report(input, &mut handler);
    }
}

impl Sink for Arc<dyn Handler> {
    fn apply(&mut self, object: &str) -> serde_json::Result<Option<String>> {
        Handler::apply(&**self, object).map(Some)
    }

    fn notify(&mut self, event: Event<Infallible>) {
        Handler::notify(&**self, event);
    }
}

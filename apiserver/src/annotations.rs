//! The audit annotations of the current request.
//!
//! They are task-local, so that authorizers, admission plugins and webhooks can add them without a handle, and cost
//! nothing in a request that is not audited.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;

tokio::task_local! {
    static CURRENT: (bool, Annotations);
}

/// The annotations collected for one request.
#[derive(Clone, Debug, Default)]
pub(crate) struct Annotations(Arc<Mutex<BTreeMap<String, String>>>);

impl Annotations {
    /// Returns those added so far.
    pub(crate) fn snapshot(&self) -> BTreeMap<String, String> {
        self.0.lock().clone()
    }
}

/// Runs `future`, collecting the annotations that it adds. Those that reveal the request's body are included only if
/// `includes_request_level`.
pub(crate) fn collect<F: Future>(
    includes_request_level: bool,
    into: &Annotations,
    future: F,
) -> impl Future<Output = F::Output> + use<F> {
    CURRENT.scope((includes_request_level, into.clone()), future)
}

/// Whether the current request is audited.
pub(crate) fn is_collecting() -> bool {
    CURRENT.try_with(|_| ()).is_ok()
}

/// Adds an annotation if the current request is audited. The first value of a key stays.
pub(crate) fn add(key: &str, value: impl FnOnce() -> String) {
    if let Ok(annotations) = CURRENT.try_with(|(_, annotations)| annotations.clone()) {
        let value = value();
        annotations.0.lock().entry(key.to_owned()).or_insert(value);
    }
}

/// Like [`add`], for a value that reveals the request's body: it needs the audit level `Request`.
pub(crate) fn add_at_request_level(key: &str, value: impl FnOnce() -> String) {
    if CURRENT.try_with(|(is_included, _)| *is_included) == Ok(true) {
        add(key, value);
    }
}

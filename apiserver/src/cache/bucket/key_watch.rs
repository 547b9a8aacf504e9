//! Waits for the next change of one object. Each node does so for dozens, and this is much smaller than a cursor.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::Bucket;
use super::routes::{FieldValue, Route};
use crate::cache::Object;

pub(crate) struct KeyWatch {
    bucket: Arc<Bucket>,
    route: Arc<Route>,
}

impl Bucket {
    /// Returns an object's current state, and a watch for its next change.
    pub(crate) fn watch_key(self: Arc<Self>, key: &str) -> (Option<Object>, KeyWatch) {
        let route = Arc::new(Route {
            field: FieldValue::key(key),
            pending: Mutex::default(),
            wake: Notify::new(),
        });
        let mut state = self.state.lock();
        state.routes.add(route.clone());
        let object = state.objects.get(key).cloned();
        drop(state);
        (
            object,
            KeyWatch {
                bucket: self,
                route,
            },
        )
    }
}

impl KeyWatch {
    /// Also returns when the bucket is filled anew, as after a restore.
    pub(crate) async fn changed(&self) {
        self.route.wake.notified().await;
    }
}

impl Drop for KeyWatch {
    fn drop(&mut self) {
        self.bucket.state.lock().routes.remove(&self.route);
    }
}

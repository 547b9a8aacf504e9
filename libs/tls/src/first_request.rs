//! The deadline for a connection's first request.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// Lets a server close a connection that stays silent after its handshake. hyper's timeout for headers starts only once
/// it has detected the HTTP version, and does not cover HTTP/2.
#[derive(Clone, Debug, Default)]
pub struct FirstRequest(Arc<AtomicBool>);

impl FirstRequest {
    /// To be called for every request.
    pub fn arrived(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    /// Completes after `limit` if no request has arrived by then, and otherwise never.
    pub async fn overdue(&self, limit: Duration) {
        tokio::time::sleep(limit).await;
        if self.0.load(Ordering::Relaxed) {
            std::future::pending().await
        }
    }
}

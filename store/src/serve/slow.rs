//! Logs slow requests, those exceeding `--warning-unary-request-duration`, as etcd does.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use http::Uri;
use jiff::Timestamp;

/// A call that may turn out to be slow.
pub(super) struct Slow {
    began: Instant,
    warn_after: Duration,
    uri: Uri,
    remote: Option<SocketAddr>,
    /// The request's size, if it was declared.
    received: Option<u64>,
    /// The response's size.
    pub(super) sent: usize,
}

impl Slow {
    pub(super) fn new(
        uri: Uri,
        remote: Option<SocketAddr>,
        received: Option<u64>,
        warn_after: Duration,
    ) -> Self {
        Self {
            began: Instant::now(),
            warn_after,
            uri,
            remote,
            received,
            sent: 0,
        }
    }

    /// Logs the call if it was slow.
    pub(super) fn log_if_slow(self) {
        let took = self.began.elapsed();
        if took <= self.warn_after {
            return;
        }
        let start = Timestamp::now() - took;
        let remote = self.remote.map(|remote| remote.to_string());
        tracing::warn!(
            "start time" = %start,
            "time spent" = ?took,
            remote = remote.unwrap_or_default(),
            "response type" = self.uri.path(),
            "request size" = self.received.unwrap_or_default(),
            "response size" = self.sent,
            "request stats"
        );
    }
}

//! Logs slow requests, those exceeding `--warning-unary-request-duration`, as etcd does. At the level `debug` it logs all.
//!
//! A call keeps a copy of its first bytes, which are parsed only if it turns out to be slow.

mod summary;

pub(crate) use summary::summary;

use std::io::Read as _;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use flate2::read::GzDecoder;
use http::Uri;
use jiff::Timestamp;
use parking_lot::Mutex;
use tracing::Level;

/// The bytes of a request that are kept. Keys come first in it.
const HEAD_BYTES: usize = 480;
/// The compression flag and the length in front of a gRPC message.
const PREFIX_BYTES: usize = 5;

/// The client of a request, and the duration above which the request is logged.
#[derive(Clone, Copy)]
pub(crate) struct Origin {
    pub(crate) remote: Option<SocketAddr>,
    pub(crate) warn_after: Duration,
}

/// The first bytes of a request's body, and the length of all. Clones share them.
#[derive(Clone)]
pub(crate) struct Head(Arc<Mutex<([u8; HEAD_BYTES], usize)>>);

impl Head {
    /// Records the next bytes of the body.
    pub(crate) fn received(&self, data: &[u8]) {
        let (bytes, len) = &mut *self.0.lock();
        let free = bytes.get_mut(*len..).unwrap_or_default();
        let count = free.len().min(data.len());
        free[..count].copy_from_slice(&data[..count]);
        *len += data.len();
    }

    /// Returns the start of the message, and its whole size on the wire.
    fn message(&self) -> (Vec<u8>, usize) {
        let (bytes, len) = *self.0.lock();
        let start = &bytes[PREFIX_BYTES..len.clamp(PREFIX_BYTES, HEAD_BYTES)];
        let size = len.saturating_sub(PREFIX_BYTES);
        if bytes[0] == 0 {
            return (start.to_vec(), size);
        }
        let mut plain = Vec::new();
        // A message that is cut off ends with an error, after the bytes that could be decoded.
        let _ = GzDecoder::new(start)
            .take(HEAD_BYTES as u64)
            .read_to_end(&mut plain);
        (plain, size)
    }
}

/// A call that is logged when it is dropped, if it was slow.
pub(crate) struct Slow {
    began: Instant,
    origin: Origin,
    uri: Uri,
    pub(crate) head: Head,
    /// The response's size.
    pub(crate) sent: usize,
}

impl Slow {
    pub(crate) fn new(uri: Uri, origin: Origin) -> Self {
        Self {
            began: Instant::now(),
            origin,
            uri,
            head: Head(Arc::new(Mutex::new(([0; HEAD_BYTES], 0)))),
            sent: 0,
        }
    }
}

impl Drop for Slow {
    fn drop(&mut self) {
        let took = self.began.elapsed();
        let is_slow = took > self.origin.warn_after;
        if !is_slow && !tracing::event_enabled!(Level::DEBUG) {
            return;
        }
        let start = Timestamp::now() - took;
        let remote = self.origin.remote.map(|remote| remote.to_string());
        let (message, size) = self.head.message();
        let method = self.uri.path().rsplit('/').next().unwrap_or_default();
        // An event's level must be a constant.
        macro_rules! log {
            ($level:expr) => {
                tracing::event!(
                    $level,
                    "start time" = %start,
                    "time spent" = ?took,
                    remote = remote.unwrap_or_default(),
                    "response type" = self.uri.path(),
                    "request size" = size,
                    "response size" = self.sent,
                    "request content" = summary(method, &message),
                    "request stats"
                )
            };
        }
        if is_slow {
            log!(Level::WARN);
        } else {
            log!(Level::DEBUG);
        }
    }
}

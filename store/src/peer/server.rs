//! HTTP/2 settings of the serving end of a peer connection.

use std::time::Duration;

use hyper::server::conn::http2;
use hyper_util::rt::TokioTimer;

/// Bytes that a peer may send before they are read: bounds what waits here when it sends faster than this member works.
const WINDOW_BYTES: u32 = 8 * 1024 * 1024;
/// The largest frame: a batch of messages in one piece.
const FRAME_BYTES: u32 = 1024 * 1024;
/// Streams of one connection: two long ones and the calls beside them.
const STREAMS_MAX: u32 = 1024;
/// Pings only make the other end send something; [`crate::idle_timeout`] judges the connection.
pub(super) const PONG_TIMEOUT: Duration = Duration::from_secs(24 * 60 * 60);

/// How long a connection is quiet before a ping is sent.
pub(super) fn ping_interval(read_timeout: Duration) -> Duration {
    read_timeout / 3
}

/// Configures a connection whose socket has an idle timeout of `read_timeout`.
pub(crate) fn configure<E>(builder: &mut http2::Builder<E>, read_timeout: Duration) {
    builder
        .timer(TokioTimer::new())
        .initial_stream_window_size(WINDOW_BYTES)
        .initial_connection_window_size(WINDOW_BYTES)
        .max_frame_size(FRAME_BYTES)
        .max_concurrent_streams(STREAMS_MAX)
        // Forwarded calls are canceled together when the leader changes.
        .max_pending_accept_reset_streams(STREAMS_MAX as usize)
        .max_local_error_reset_streams(None)
        .keep_alive_interval(ping_interval(read_timeout))
        .keep_alive_timeout(PONG_TIMEOUT);
}

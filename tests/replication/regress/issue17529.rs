//! #17529: a watch dropped events when its client did not read the stream.

use std::time::Duration;

use super::watch_stream::WatchStream;
use super::writers::Writers;
use super::{revision, server};
use crate::{SERIAL, load};

/// The number and size of unread writes, which far exceed the buffers.
const WRITES: u64 = 2_000;
const VALUE_BYTES: usize = 8 << 10;

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn issue_17529_a_starved_watch_gets_every_event() {
        let _serial = SERIAL.lock().await;
        let server = server(&["--watch-progress-notify-interval=100ms"]);
        // A separate connection, so that the unread stream does not block the writers' responses.
        let separate = load::connection(&server.client_url());
        let mut starved = WatchStream::all(&separate, &[1, 100, 1_500]).await;
        let slow = load::connection(&server.client_url());
        let mut slow = WatchStream::all(&slow, &[1]).await;
        let channel = load::connection(&server.client_url());
        let writers = Writers::start("load", std::slice::from_ref(&channel), 8, VALUE_BYTES);
        for _ in 0..20 {
            writers.more(WRITES / 20).await;
            starved.request_progress();
            slow.read_for(Duration::from_millis(1)).await;
        }
        drop(writers.end().await);
        let newest = revision(&channel).await;
        slow.until(newest).await;
        starved.until(newest).await;
        starved.request_progress();
        let before = starved.notifications;
        while starved.notifications == before {
            starved.next().await;
        }
    }
}

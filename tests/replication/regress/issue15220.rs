//! #15220: a watch that was still catching up got a progress notification with the latest revision.

use std::time::Duration;

use super::watch_stream::WatchStream;
use super::writers::Writers;
use super::{revision, server};
use crate::{SERIAL, load};

/// The interval between progress requests.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(2);
/// Streams one after the other.
const STREAMS: usize = 20;

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn issue_15220_progress_never_runs_ahead_of_events() {
        let _serial = SERIAL.lock().await;
        let server = server(&["--watch-progress-notify-interval=100ms"]);
        let channel = load::connection(&server.client_url());
        let writers = Writers::start("load", std::slice::from_ref(&channel), 4, 0);
        writers.more(500).await;
        let mut notifications = 0;
        for _ in 0..STREAMS {
            let newest = revision(&channel).await;
            let starts = [1, newest / 2, newest - 10, newest + 1, newest + 20];
            let mut watch_stream = WatchStream::all(&channel, &starts).await;
            for _ in 0..30 {
                watch_stream.request_progress();
                watch_stream.read_for(PROGRESS_INTERVAL).await;
            }
            notifications += watch_stream.notifications;
        }
        // An idle store always responds to a progress request.
        drop(writers.end().await);
        let newest = revision(&channel).await;
        let mut watch_stream = WatchStream::all(&channel, &[1, newest]).await;
        watch_stream.until(newest).await;
        let before = watch_stream.notifications;
        watch_stream.request_progress();
        while watch_stream.notifications == before {
            watch_stream.next().await;
        }
        println!("{notifications} progress notifications under load");
    }
}

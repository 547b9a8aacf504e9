//! #20221: a watch from a future revision on a lagging member got earlier events, when the member caught up by a Raft
//! snapshot that skipped past the watch's start.

use harness::{DEADLINE, Held};

use super::watch_stream::WatchStream;
use super::writers::Writers;
use super::{lag, revision};
use crate::rejoin::snapshots_received;
use crate::{SERIAL, client, load};

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn issue_20221_a_future_watch_gets_no_earlier_events() {
        let _serial = SERIAL.lock().await;
        let cluster = lag::cluster(&[
            "--snapshot-count=10",
            "--snapshot-catchup-entries=10",
            "--watch-progress-notify-interval=100ms",
        ]);
        let all = [0, 1, 2];
        client::healthy(&cluster, &all).await;
        let leader = client::leader(&cluster, &all).await;
        let lagging = (leader + 1) % all.len();
        let channels = load::connections(&cluster, &all);
        let others = [
            channels[leader].clone(),
            channels[(leader + 2) % all.len()].clone(),
        ];
        let writers = Writers::start("load", &others, 4, 0);
        writers.more(50).await;
        lag::cut_off(&cluster, lagging, leader, 200).await;
        // The member lacks the others' recent revisions.
        let known =
            client::eventually("a status", async || lag::revision(&cluster, lagging).await).await;
        let reached = revision(&channels[leader]).await;
        let starts = [
            known,
            known + 1,
            known + 50,
            known + 100,
            reached + 1_000_000,
        ];
        let mut watch_stream = WatchStream::all(&channels[lagging], &starts).await;
        watch_stream.request_progress();
        cluster.links().heal(Held::Lost);
        writers.more(100).await;
        drop(writers.end().await);
        let newest = revision(&channels[leader]).await;
        for watch in 0..starts.len() - 1 {
            watch_stream.until_of(watch, newest).await;
        }
        let has_snapshot = || snapshots_received(&cluster, lagging) > 0;
        assert!(
            harness::eventually(DEADLINE, has_snapshot),
            "there was no snapshot"
        );
        assert!(watch_stream.events[starts.len() - 1].is_empty());
    }
}

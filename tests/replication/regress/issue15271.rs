//! #15271: a watch repeated events after its partitioned member had caught up by a Raft snapshot.

use harness::{DEADLINE, Held};

use super::watch_stream::WatchStream;
use super::writers::Writers;
use super::{lag, revision};
use crate::rejoin::{same_everywhere, snapshots_received};
use crate::{SERIAL, client, load};

mod long {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn issue_15271_a_watch_does_not_go_back_over_a_snapshot() {
        let _serial = SERIAL.lock().await;
        let cluster = lag::cluster(&[
            "--snapshot-count=100",
            "--snapshot-catchup-entries=50",
            "--watch-progress-notify-interval=100ms",
        ]);
        let all = [0, 1, 2];
        client::healthy(&cluster, &all).await;
        let leader = client::leader(&cluster, &all).await;
        let lagging = (leader + 1) % all.len();
        let channels = load::connections(&cluster, &all);
        let mut streams = Vec::new();
        for channel in &channels {
            streams.push(WatchStream::all(channel, &[1, 20, 1_000]).await);
        }
        let others = [
            channels[leader].clone(),
            channels[(leader + 2) % all.len()].clone(),
        ];
        let writers = Writers::start("load", &others, 8, 0);
        writers.more(100).await;
        lag::cut_off(&cluster, lagging, leader, 300).await;
        cluster.links().heal(Held::Lost);
        writers.more(100).await;
        drop(writers.end().await);
        client::healthy(&cluster, &all).await;
        let has_snapshot = || snapshots_received(&cluster, lagging) > 0;
        assert!(
            harness::eventually(DEADLINE, has_snapshot),
            "there was no snapshot"
        );
        let newest = revision(&channels[leader]).await;
        for watch_stream in &mut streams {
            // The watch from a future revision may not have started yet.
            watch_stream.until(newest.min(999)).await;
            watch_stream.until_of(0, newest).await;
        }
        same_everywhere(&cluster, &all).await;
    }
}

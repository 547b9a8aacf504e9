//! #19179: a watch from the compact revision missed the delete event at that revision, if a kill had interrupted the
//! compaction and it was resumed.

use std::time::Duration;

use super::watch_stream::WatchStream;
use super::writers::PREFIX;
use super::{compact, delete, random_sleep, revision, server};
use crate::{SERIAL, load};

/// Keys created and deleted per round: several compaction batches.
const KEYS: u64 = 60;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn issue_19179_a_watch_at_the_compact_revision_gets_its_delete_event() {
    let _serial = SERIAL.lock().await;
    let mut server = server(&["--compaction-batch-limit=10"]);
    let channel = load::connection(&server.client_url());
    for round in 0..5 {
        // Every key has two revisions: its creation and its deletion.
        load::fill(
            std::slice::from_ref(&channel),
            &format!("{PREFIX}{round}"),
            KEYS,
            1,
            8,
        )
        .await;
        let made = revision(&channel).await;
        let mut deletions = Vec::new();
        for key in 0..KEYS {
            let key = format!("{PREFIX}{round}/{key:08}");
            deletions.push(delete(&channel, &key).await.unwrap());
        }
        // Compact the creations first, then some of the deletions.
        compact(&channel, made).await.unwrap();
        let half = deletions[deletions.len() / 2];
        compact(&channel, half).await.unwrap();
        random_sleep(Duration::from_millis(20)).await;
        server.kill();
        server.restart().unwrap();
        let newest = revision(&channel).await;
        assert_eq!(newest, *deletions.last().unwrap());
        let mut watch_stream = WatchStream::all(&channel, &[half]).await;
        watch_stream.until(newest).await;
        assert_eq!(watch_stream.compacted, None);
        let received = watch_stream.events[0].iter();
        let received: Vec<_> = received
            .map(|e| e.kv.as_ref().unwrap().mod_revision)
            .collect();
        let wanted = deletions.iter().filter(|at| **at >= half);
        assert!(
            received.iter().eq(wanted),
            "got {received:?} of {deletions:?} from {half} on"
        );
    }
}

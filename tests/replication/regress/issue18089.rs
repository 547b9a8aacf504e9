//! #18089: a watch missed a delete event if the store was compacted at its revision before the event was sent.

use super::watch_stream::WatchStream;
use super::writers::PREFIX;
use super::{compact, delete, server};
use crate::{SERIAL, load};

const ROUNDS: usize = 20;
/// The number and size of unread writes, which exceed the buffers.
const UNREAD: u64 = 600;
const VALUE_BYTES: usize = 32 << 10;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn issue_18089_a_compacted_delete_event_is_sent() {
    let _serial = SERIAL.lock().await;
    let server = server(&[]);
    let channel = load::connection(&server.client_url());
    let key = format!("{PREFIX}key");
    for round in 0..ROUNDS {
        load::put(&channel, key.clone(), "1").await.unwrap();
        let last = load::put(&channel, key.clone(), "2").await.unwrap();
        // A watch from an earlier revision could be canceled by the compaction before its first event.
        let mut before = WatchStream::all(&channel, &[last + 1]).await;
        let deleted = delete(&channel, &key).await.unwrap();
        match round % 2 {
            0 => compact(&channel, deleted).await.unwrap(),
            // At the same time as a watch begins.
            _ => {
                let compacting = compact(&channel, deleted);
                let starts = [deleted];
                let beginning = WatchStream::all(&channel, &starts);
                let (compacted, mut beginning) = tokio::join!(compacting, beginning);
                compacted.unwrap();
                assert_deleted(&mut beginning, deleted).await;
            }
        }
        assert_deleted(&mut before, deleted).await;
        let mut after = WatchStream::all(&channel, &[deleted]).await;
        assert_deleted(&mut after, deleted).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn issue_18089_a_starved_watch_gets_the_event_or_is_canceled() {
    let _serial = SERIAL.lock().await;
    let server = server(&[]);
    let channel = load::connection(&server.client_url());
    let separate = load::connection(&server.client_url());
    let key = format!("{PREFIX}key");
    let mut starved = WatchStream::all(&separate, &[1]).await;
    load::fill(
        std::slice::from_ref(&channel),
        PREFIX,
        UNREAD,
        VALUE_BYTES,
        4,
    )
    .await;
    load::put(&channel, key.clone(), "1").await.unwrap();
    let deleted = delete(&channel, &key).await.unwrap();
    compact(&channel, deleted).await.unwrap();
    let newest = load::put(&channel, key, "2").await.unwrap();
    starved.until(newest).await;
    // If it was canceled as compacted, a new watch resumes at the compact revision.
    if let Some(compacted) = starved.compacted {
        assert_eq!(compacted, deleted);
        starved = WatchStream::all(&channel, &[compacted]).await;
        starved.until(newest).await;
    }
    let last_two = starved.events[0].iter().rev().take(2);
    let kinds: Vec<i32> = last_two.map(|event| event.r#type).collect();
    assert_eq!(kinds, [PUT, DELETE]);
}

/// Checks that the watch's last event is the deletion.
async fn assert_deleted(watch_stream: &mut WatchStream, deleted: i64) {
    watch_stream.until(deleted).await;
    assert_eq!(watch_stream.compacted, None);
    let last = watch_stream.events[0].last().unwrap();
    let kv = last.kv.as_ref().unwrap();
    assert_eq!((last.r#type, kv.mod_revision), (DELETE, deleted));
}

const PUT: i32 = proto::mvccpb::event::EventType::Put as i32;
const DELETE: i32 = proto::mvccpb::event::EventType::Delete as i32;

//! The limit on the watch history of all resources together. Each bucket's own limit is multiplied by the number of
//! resources, and a bucket that is not written to keeps what it has.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::{Bucket, Cache};

const MAX_MEMORY: usize = 128 << 20;
/// The limit is checked whenever objects of this size have been applied.
const CHECK_INTERVAL: usize = 4 << 20;

/// The size of the objects since the last check.
#[derive(Debug, Default)]
pub(super) struct Limit(AtomicUsize);

impl Cache {
    /// Accounts for an event whose object holds this much memory.
    pub(super) fn limit_history(&self, memory: usize) {
        if self.history.0.fetch_add(memory, Ordering::Relaxed) + memory < CHECK_INTERVAL {
            return;
        }
        self.history.0.store(0, Ordering::Relaxed);
        let buckets: Vec<_> = self.buckets.read().values().cloned().collect();
        shrink(&buckets, MAX_MEMORY);
    }
}

/// Gives each bucket an equal share of `left`, and the unused shares of the smaller ones to the larger ones.
fn shrink(buckets: &[Arc<Bucket>], mut left: usize) {
    let mut buckets: Vec<_> = buckets.iter().map(|it| (it.history_memory(), it)).collect();
    buckets.sort_unstable_by_key(|(memory, _)| *memory);
    for (done, (memory, bucket)) in buckets.iter().enumerate() {
        let share = left / (buckets.len() - done);
        if *memory > share {
            bucket.shrink_history(share);
        }
        left -= share.min(*memory);
    }
}

#[cfg(test)]
mod tests {
    use api::schema::Gvk;
    use serde_json::json;

    use super::*;
    use crate::cache::{Entry, ObjectShape};

    /// A bucket in which an object of this size has been written 100 times.
    fn written(bytes: usize) -> Arc<Bucket> {
        let shape = ObjectShape::of(&Gvk::new("", "v1", "ConfigMap"));
        let object = json!({"metadata": {}, "data": {"a": "b".repeat(bytes)}});
        let entry = Entry::new("a/b", 0, Ok(object), &shape);
        let bucket = Arc::new(Bucket::default());
        (1..=100).for_each(|revision| bucket.put(entry.as_of(revision)));
        bucket
    }

    #[test]
    fn only_the_largest_histories_are_shortened() {
        let buckets = [100_000, 100, 200_000].map(written);
        shrink(&buckets, 30 << 20);
        let total: usize = buckets.iter().map(|it| it.history_memory()).sum();
        assert!((10 << 20..=30 << 20).contains(&total), "{total}");
        let reaches = |revision| buckets.each_ref().map(|it| it.follow(revision).is_ok());
        assert_eq!(reaches(0), [false, true, false]);
        assert_eq!(reaches(70), [true; 3]);
    }

    #[test]
    fn shared_frames_count_and_are_dropped_first() {
        let bucket = written(100_000);
        let share = |revision, frame: &[u8]| {
            let events = bucket.follow(revision).unwrap().take(1).unwrap();
            let encode = || Some(frame.to_vec());
            events[0]
                .frames
                .get_or_encode("", "MODIFIED", encode)
                .unwrap()
        };
        let before = bucket.history_memory();
        share(99, b"new");
        assert_eq!(bucket.history_memory(), before + 3);
        shrink(std::slice::from_ref(&bucket), before);
        assert_eq!(bucket.history_memory(), before);
        // An old event keeps no frame beyond its readers.
        share(0, b"old");
        assert_eq!(share(0, b"again"), "again");
    }

    #[test]
    fn the_newest_event_stays() {
        let bucket = written(100_000);
        shrink(std::slice::from_ref(&bucket), 0);
        assert_eq!(bucket.follow(99).unwrap().take(10).unwrap().len(), 1);
        assert!(bucket.history_memory() < 300_000);
    }
}

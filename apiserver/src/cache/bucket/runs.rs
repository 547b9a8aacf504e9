//! The objects that a watch begins with, in runs whose events are encoded together.

use std::sync::{Arc, Weak};

use parking_lot::Mutex;

use super::Snapshot;
use crate::cache::Object;
use crate::cache::encodings::Shortcut;

/// A run ends at this many bytes of JSON, or on average after this many objects.
const RUN_BYTES: usize = 128 << 10;
const RUN_OBJECTS: i64 = 128;

/// Consecutive objects. Their revisions decide where a run ends, so watchers that begin before and after a change still
/// share the encodings of all runs but those around it.
#[derive(Debug, Default)]
pub(crate) struct Run {
    pub(crate) objects: Vec<Object>,
    pub(crate) frames: Shortcut,
}

#[derive(Debug, Default)]
pub(crate) struct Runs {
    runs: Vec<Run>,
    /// The snapshot and the key prefix, if the runs have all its objects.
    source: Option<(Snapshot, String)>,
}

impl Runs {
    pub(crate) fn get(&self, index: usize) -> Option<&Run> {
        self.runs.get(index)
    }

    pub(crate) fn object_count(&self) -> usize {
        self.runs.iter().map(|it| it.objects.len()).sum()
    }

    fn is_of(&self, snapshot: &Snapshot, prefix: &str) -> bool {
        matches!(&self.source, Some((own, start)) if own.is_same(snapshot) && start == prefix)
    }
}

impl FromIterator<Object> for Runs {
    fn from_iter<I: IntoIterator<Item = Object>>(objects: I) -> Self {
        let mut runs = Vec::new();
        let (mut run, mut bytes) = (Run::default(), 0);
        let mut objects = objects.into_iter().peekable();
        while let Some(object) = objects.next() {
            bytes += object.size();
            let is_last = bytes >= RUN_BYTES || object.revision() % RUN_OBJECTS == 0;
            run.objects.push(object);
            if is_last || objects.peek().is_none() {
                run.objects.shrink_to_fit();
                runs.push(std::mem::take(&mut run));
                bytes = 0;
            }
        }
        Self { runs, source: None }
    }
}

/// The runs of the last watch that selects everything, for as long as a watch is sending them.
#[derive(Debug, Default)]
pub(crate) struct SharedRuns(Mutex<Weak<Runs>>);

impl SharedRuns {
    /// Returns the runs of all objects whose keys begin with `prefix`.
    pub(crate) fn of(&self, snapshot: &Snapshot, prefix: &str) -> Arc<Runs> {
        // Held throughout, so that of the clients that reconnect at once only the first walks the snapshot.
        let mut last = self.0.lock();
        if let Some(runs) = last.upgrade().filter(|it| it.is_of(snapshot, prefix)) {
            return runs;
        }
        let runs = Arc::new(Runs {
            source: Some((snapshot.clone(), prefix.to_owned())),
            ..snapshot.range(prefix, "").cloned().collect()
        });
        *last = Arc::downgrade(&runs);
        runs
    }
}

#[cfg(test)]
mod tests {
    use api::schema::Gvk;
    use serde_json::json;

    use super::*;
    use crate::cache::{Bucket, Entry, ObjectShape};

    fn object(key: &str, revision: i64) -> Object {
        let shape = ObjectShape::of(&Gvk::new("", "v1", "ConfigMap"));
        Entry::new(key, revision, Ok(json!({"metadata": {}})), &shape).into()
    }

    fn keys(runs: &Runs) -> Vec<Vec<&str>> {
        let keys = runs
            .runs
            .iter()
            .map(|it| it.objects.iter().map(Object::key));
        keys.map(Iterator::collect).collect()
    }

    #[test]
    fn a_run_ends_at_a_round_revision() {
        let objects = [("a", 1), ("b", RUN_OBJECTS), ("c", 2)];
        let runs = Runs::from_iter(objects.map(|(key, revision)| object(key, revision)));
        assert_eq!(keys(&runs), [vec!["a", "b"], vec!["c"]]);
    }

    #[test]
    fn only_watches_of_the_same_objects_share_runs() {
        let insert = |snapshot: &mut Snapshot, key: &str| {
            snapshot.objects.insert_mut(key.into(), object(key, 1));
        };
        let mut snapshot = Bucket::default().snapshot(1);
        insert(&mut snapshot, "a/1");
        insert(&mut snapshot, "b/1");
        let shared = SharedRuns::default();
        let all = shared.of(&snapshot, "");
        assert!(Arc::ptr_eq(&all, &shared.of(&snapshot.clone(), "")));

        let before = shared.of(&snapshot, "a/");
        assert_eq!(keys(&before), [["a/1"]]);
        insert(&mut snapshot, "a/2");
        assert_eq!(keys(&shared.of(&snapshot, "a/")), [["a/1", "a/2"]]);
        assert!(shared.0.lock().upgrade().is_none());
    }
}

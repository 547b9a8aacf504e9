//! The objects that a watch begins with, in runs whose events are encoded together.

use std::sync::Arc;

use super::snapshot::Objects;
use super::{Bucket, Snapshot};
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
pub(crate) struct Runs(Vec<Run>);

impl Runs {
    pub(crate) fn get(&self, index: usize) -> Option<&Run> {
        self.0.get(index)
    }

    pub(crate) fn object_count(&self) -> usize {
        self.0.iter().map(|it| it.objects.len()).sum()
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
        Self(runs)
    }
}

/// The runs of the last watch that began with all objects of a key prefix. A bucket drops them when its objects change,
/// so they keep no old version alive.
#[derive(Debug)]
pub(super) struct Listed {
    objects: Objects,
    prefix: String,
    runs: Arc<Runs>,
}

impl Bucket {
    /// Returns the runs of all objects whose keys begin with `prefix`. Clients that reconnect at once share them.
    pub(crate) fn runs(&self, snapshot: &Snapshot, prefix: &str) -> Arc<Runs> {
        if let Some(listed) = &self.state.lock().listed
            && listed.objects.ptr_eq(&snapshot.objects)
            && listed.prefix == prefix
        {
            return listed.runs.clone();
        }
        let runs = Arc::new(Runs::from_iter(snapshot.range(prefix, "").cloned()));
        let mut state = self.state.lock();
        if state.objects.ptr_eq(&snapshot.objects) {
            state.listed = Some(Listed {
                objects: snapshot.objects.clone(),
                prefix: prefix.to_owned(),
                runs: runs.clone(),
            });
        }
        runs
    }
}

#[cfg(test)]
mod tests {
    use api::schema::Gvk;
    use serde_json::json;

    use super::*;
    use crate::cache::{Entry, ObjectShape};

    fn object(key: &str, revision: i64) -> Object {
        let shape = ObjectShape::of(&Gvk::new("", "v1", "ConfigMap"));
        Entry::new(key, revision, Ok(json!({"metadata": {}})), &shape).into()
    }

    fn keys(runs: &Runs) -> Vec<Vec<&str>> {
        let keys = runs.0.iter().map(|it| it.objects.iter().map(Object::key));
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
        let bucket = Bucket::default();
        bucket.put(object("a/1", 1));
        bucket.put(object("b/1", 2));
        let runs = |prefix| bucket.runs(&bucket.snapshot(2), prefix);
        let all = Arc::downgrade(&runs(""));
        assert!(Arc::ptr_eq(&all.upgrade().unwrap(), &runs("")));
        assert_eq!(keys(&runs("a/")), [["a/1"]]);

        let (older, before) = (bucket.snapshot(2), Arc::downgrade(&runs("a/")));
        bucket.put(object("a/2", 3));
        assert!(before.upgrade().is_none());
        assert_eq!(keys(&runs("a/")), [["a/1", "a/2"]]);
        assert_eq!(keys(&bucket.runs(&older, "a/")), [["a/1"]]);
    }
}

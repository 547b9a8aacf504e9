//! The distributor's index and open streams, which a blocking thread updates in batches.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use bytes::Bytes;
use reconcile::informer::{Change, Key};
use tokio::sync::mpsc;

use super::policies::PolicyChanges;
use crate::network_policy::index::Index;
use crate::network_policy::model::{Labels, PodInfo};

/// By the name of their node.
pub(super) type Streams = HashMap<Arc<str>, mpsc::Sender<Vec<Bytes>>>;

pub(super) enum Input {
    Namespace(Change<Labels>),
    Pod(Key, Option<Box<PodInfo>>),
    PodListStarted,
    PodListDone,
}

#[derive(Default)]
pub(super) struct State {
    index: Index,
    streams: Streams,
    /// The streams that wait for the first lists.
    pub(super) waiting: Streams,
    /// The number of nodes to which the last flush has sent something.
    pub(super) recipients: usize,
    has_namespaces: bool,
    has_pods: bool,
    /// The known pods that a list in progress has not reported yet.
    unlisted: HashSet<Key>,
}

impl State {
    pub(super) fn apply(&mut self, input: Input) {
        let index = &mut self.index;
        match input {
            Input::Namespace(Change::Applied(key, labels)) => {
                index.set_namespace(&key.name, Some(labels))
            }
            Input::Namespace(Change::Deleted(key, _)) => index.set_namespace(&key.name, None),
            Input::Namespace(Change::Synced) => self.has_namespaces = true,
            Input::Pod(key, pod) => {
                self.unlisted.remove(&key);
                index.set_pod(&key, pod.map(|it| *it));
            }
            Input::PodListStarted => self.unlisted = index.pod_keys().collect(),
            Input::PodListDone => {
                for key in std::mem::take(&mut self.unlisted) {
                    index.set_pod(&key, None);
                }
                self.has_pods = true;
            }
        }
    }

    pub(super) fn set_policies(&mut self, changes: PolicyChanges) {
        for (key, policy) in changes {
            self.index.set_policy(&key, policy);
        }
    }

    /// Whether a flush will decide which policies select a pod.
    pub(super) fn has_undecided(&self) -> bool {
        self.index.has_undecided() || (self.is_synced() && !self.waiting.is_empty())
    }

    pub(super) fn flush(&mut self) {
        if self.is_synced() {
            for (node, stream) in std::mem::take(&mut self.waiting) {
                self.index.subscribe(&node);
                self.streams.insert(node, stream);
            }
        }
        let lines = self.index.take_lines();
        self.recipients = lines.len();
        for (node, lines) in lines {
            if self
                .streams
                .get(&node)
                .is_none_or(|it| it.try_send(lines).is_err())
            {
                self.streams.remove(&node);
                self.index.unsubscribe(&node);
            }
        }
    }

    pub(super) fn has_streams(&self) -> bool {
        !self.streams.is_empty() || !self.waiting.is_empty()
    }

    /// Removes the closed streams.
    pub(super) fn sweep(&mut self) {
        self.waiting.retain(|_, it| !it.is_closed());
        for (node, _) in self.streams.extract_if(|_, it| it.is_closed()) {
            self.index.unsubscribe(&node);
        }
    }

    fn is_synced(&self) -> bool {
        self.has_namespaces && self.has_pods
    }
}

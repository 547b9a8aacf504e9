//! The order of the keys that wait for a worker: recent keys and a backlog take turns, so that neither starves.

use std::collections::{HashSet, VecDeque};
use std::hash::Hash;

/// The waiting keys. The caller pushes no key that is already waiting.
#[derive(Debug)]
pub(super) struct Ready<K> {
    recent: VecDeque<K>,
    backlog: HashSet<K>,
    /// The order of the backlog. It also has keys that have been expedited.
    backlog_order: VecDeque<K>,
    is_backlog_next: bool,
}

impl<K: Clone + Eq + Hash> Ready<K> {
    pub(super) fn new() -> Self {
        Self {
            recent: VecDeque::new(),
            backlog: HashSet::new(),
            backlog_order: VecDeque::new(),
            is_backlog_next: false,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.recent.is_empty() && self.backlog.is_empty()
    }

    pub(super) fn push(&mut self, key: K) {
        self.recent.push_back(key);
    }

    /// Makes a key of the backlog a recent one.
    pub(super) fn expedite(&mut self, key: K) {
        if self.backlog.remove(&key) {
            self.push(key);
        }
    }

    pub(super) fn move_to_backlog(&mut self, is_urgent: impl Fn(&K) -> bool) {
        for key in std::mem::take(&mut self.recent) {
            if is_urgent(&key) {
                self.push(key);
            } else {
                self.backlog.insert(key.clone());
                self.backlog_order.push_back(key);
            }
        }
    }

    pub(super) fn pop(&mut self) -> Option<K> {
        if (self.is_backlog_next || self.recent.is_empty())
            && let Some(key) = self.pop_backlog()
        {
            self.is_backlog_next = false;
            return Some(key);
        }
        self.is_backlog_next = true;
        self.recent.pop_front()
    }

    fn pop_backlog(&mut self) -> Option<K> {
        while let Some(key) = self.backlog_order.pop_front() {
            if self.backlog.remove(&key) {
                return Some(key);
            }
        }
        self.backlog.shrink_to_fit();
        self.backlog_order.shrink_to_fit();
        None
    }
}

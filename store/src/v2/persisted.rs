//! Serialized form of the v2 store in a checkpoint or backup.

use prost::Message;

use super::history::History;
use super::store::FIRST_INDEX;
use super::tree::{Node, Tree};
use super::{Event, KEYS, Stats, Store};

/// The persisted v2 store. Watchers do not survive a restart.
#[derive(Clone, PartialEq, Message)]
pub struct Persisted {
    /// The index of the last change.
    #[prost(uint64, tag = "1")]
    index: u64,
    /// Files and directories.
    #[prost(message, repeated, tag = "2")]
    nodes: Vec<PersistedNode>,
    /// The last events.
    #[prost(message, repeated, tag = "3")]
    events: Vec<Event>,
    /// The operation counters.
    #[prost(message, optional, tag = "4")]
    stats: Option<Stats>,
}

#[derive(Clone, PartialEq, Message)]
struct PersistedNode {
    #[prost(string, tag = "1")]
    path: String,
    /// `None` for a directory.
    #[prost(string, optional, tag = "2")]
    value: Option<String>,
    #[prost(uint64, tag = "3")]
    created: u64,
    #[prost(uint64, tag = "4")]
    modified: u64,
    #[prost(sfixed64, tag = "5")]
    expires: i64,
}

impl Persisted {
    /// Captures a store; `None` if it was never written.
    #[must_use]
    pub fn of(store: &Store) -> Option<Self> {
        if store.index == FIRST_INDEX {
            return None;
        }
        let nodes = store.tree.iter().map(|(path, node)| PersistedNode {
            path: path.to_owned(),
            value: node.value.clone(),
            created: node.created,
            modified: node.modified,
            expires: node.expires,
        });
        Some(Self {
            index: store.index,
            nodes: nodes.collect(),
            events: store.history.iter().cloned().collect(),
            stats: Some(store.stats.clone()),
        })
    }

    /// An empty store that has reached `index`, and has forgotten how.
    #[must_use]
    pub fn at(index: u64) -> Self {
        let store = Store {
            index,
            ..Store::default()
        };
        Self::of(&store).unwrap_or_default()
    }

    /// The keys and directories of clients.
    pub fn keys(&self) -> impl Iterator<Item = &str> {
        let paths = self.nodes.iter().map(|node| node.path.strip_prefix(KEYS));
        paths.flatten().filter(|key| key.starts_with('/'))
    }

    /// Rebuilds the store.
    #[must_use]
    pub fn restore(self) -> Store {
        let nodes = self.nodes.into_iter().map(|kept| {
            let node = Node {
                value: kept.value,
                created: kept.created,
                modified: kept.modified,
                expires: kept.expires,
            };
            (kept.path, node)
        });
        Store {
            index: self.index,
            tree: Tree::restore(nodes),
            history: History::restore(self.events),
            stats: self.stats.unwrap_or_default(),
            ..Store::default()
        }
    }
}

//! What is kept of a Service's rules once they are in the kernel: enough to compute the next change.
//!
//! The rules themselves take about 100 bytes for each endpoint and port, on every node.

use std::hash::{BuildHasher as _, RandomState};
use std::sync::LazyLock;

use crate::rules::{Datagrams, Entry, ServiceRules};

/// Its keys are random, so a user cannot construct endpoints whose change goes unnoticed.
static HASHER: LazyLock<RandomState> = LazyLock::new(RandomState::new);

#[derive(Debug, Default, PartialEq)]
pub(super) struct Written {
    /// Sorted by name.
    pub(super) chains: Box<[WrittenChain]>,
    /// Sorted.
    pub(super) dynamic_sets: Box<[String]>,
    pub(super) entries: Box<[Entry]>,
    pub(super) datagrams: Datagrams,
}

#[derive(Debug, PartialEq)]
pub(super) struct WrittenChain {
    pub(super) name: String,
    digest: u64,
}

impl Written {
    pub(super) fn of(rules: &ServiceRules) -> Self {
        let chains = rules.chains.iter().map(|(name, rules)| WrittenChain {
            name: name.clone(),
            digest: HASHER.hash_one(rules),
        });
        Self {
            chains: chains.collect(),
            dynamic_sets: rules.dynamic_sets.keys().cloned().collect(),
            entries: rules.entries.keys().cloned().collect(),
            datagrams: rules.datagrams.clone(),
        }
    }

    /// The digest of a chain's rules, if the Service has that chain.
    pub(super) fn digest(&self, chain: &str) -> Option<u64> {
        let found = self.chains.binary_search_by_key(&chain, |it| &it.name);
        found.ok().map(|index| self.chains[index].digest)
    }

    pub(super) fn has_set(&self, name: &str) -> bool {
        let found = self
            .dynamic_sets
            .binary_search_by_key(&name, String::as_str);
        found.is_ok()
    }
}

//! The routing table: port, then listener by host, then route by host, then rule by path.

use std::collections::BTreeMap;
use std::sync::Arc;

use http::request::Parts;

use crate::backend::Backend;
use crate::certificate::Certificate;
use crate::host::HostMap;
use crate::rule::{Match, PathMatch, Rule};

#[derive(Default)]
pub(crate) struct Table {
    pub(crate) ports: BTreeMap<u16, Port>,
}

#[derive(Default)]
pub(crate) struct Port {
    pub(crate) is_tls: bool,
    pub(crate) certificates: HostMap<Vec<Certificate>>,
    /// The listeners of all Gateways with the same hostname are one. Ingresses use the one without.
    pub(crate) listeners: HostMap<Listener>,
}

/// The entries for each route hostname, sorted by path and then by precedence.
pub(crate) type Listener = HostMap<Vec<Entry>>;

/// A rule whose backends are resolved.
pub(crate) struct Action {
    pub(crate) rule: Arc<Rule>,
    /// In the order of the rule's; `None` for an invalid reference.
    pub(crate) backends: Box<[Option<Arc<Backend>>]>,
}

/// One match of a rule.
pub(crate) struct Entry {
    action: Arc<Action>,
    index: usize,
}

impl Entry {
    pub(crate) fn all(action: &Arc<Action>) -> impl Iterator<Item = Self> {
        (0..action.rule.matches.len()).map(|index| Self {
            action: action.clone(),
            index,
        })
    }

    fn condition(&self) -> &Match {
        &self.action.rule.matches[self.index]
    }
}

impl Table {
    /// Sorts the entries, which were added oldest first.
    pub(crate) fn finish(&mut self) {
        let listeners = self
            .ports
            .values_mut()
            .flat_map(|it| it.listeners.values_mut());
        for entries in listeners.flat_map(HostMap::values_mut) {
            entries.shrink_to_fit();
            entries.sort_by(|a, b| {
                let rank = |it: &Entry| (it.action.rule.is_fallback, it.condition().rank());
                let by_path = a.condition().path.key().cmp(&b.condition().path.key());
                by_path.then_with(|| rank(a).cmp(&rank(b)))
            });
        }
    }
}

/// The action for a request, and the length of the prefix that it has matched.
pub(crate) fn find<'a>(
    listener: &'a Listener,
    host: &str,
    request: &Parts,
) -> Option<(&'a Arc<Action>, usize)> {
    let path = request.uri.path();
    let entry = listener.matching(host).find_map(|(labels, entries)| {
        let shorter = path.rmatch_indices('/').map(|it| (2, &path[..it.0]));
        [(0, path), (1, ""), (2, path)]
            .into_iter()
            .chain(shorter)
            .find_map(|key| {
                let first = entries.partition_point(|it| it.condition().path.key() < key);
                let mut same = entries[first..]
                    .iter()
                    .take_while(|it| it.condition().path.key() == key);
                same.find(|it| {
                    (labels <= 1 || !it.action.rule.is_single_label)
                        && it.condition().accepts(request)
                })
            })
    })?;
    let matched = match &entry.condition().path {
        PathMatch::Prefix(prefix) => prefix.len(),
        _ => path.len(),
    };
    Some((&entry.action, matched))
}

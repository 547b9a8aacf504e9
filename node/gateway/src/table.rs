//! The routing table: entry point by local address, then port, then listener by host, then route by host, then rule by path.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use http::StatusCode;
use http::request::Parts;
use serde::{Deserialize, Serialize};

use crate::addressing::{Addressing, EntryName};
use crate::backend::Backend;
use crate::certificate::Certificate;
use crate::guard::{Found, Guard};
use crate::host::{HostMap, HostMatch};
use crate::path;
use crate::policy::Policy;
use crate::rule::{Match, Owner, PathMatch, Rule};
use crate::settings::ProxySettings;
use crate::trust::CaBundle;

#[derive(Default)]
pub(crate) struct Table {
    pub(crate) addressing: Addressing,
    pub(crate) entry_points: BTreeMap<EntryName, EntryPoint>,
    pub(crate) settings: ProxySettings,
}

/// What is served at a set of addresses. Nothing in one entry point affects the requests of another.
#[derive(Default)]
pub(crate) struct EntryPoint {
    pub(crate) ports: BTreeMap<u16, Port>,
    /// By port, for all its listeners. A guard does not open its port.
    pub(crate) guards: BTreeMap<u16, HostMap<Vec<Arc<Guard>>>>,
    /// The hosts that belong to a namespace. They are the same in all entry points.
    pub(crate) hosts: Arc<HostMap<HostUsers>>,
}

/// Who may get the requests for a host, on ports 80 and 443.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct HostUsers {
    /// The owner and its guests, or `*`.
    pub(crate) namespaces: BTreeSet<String>,
    /// The owner has a route for it. Routes share hosts as their listeners allow.
    pub(crate) has_route: bool,
}

impl HostUsers {
    pub(crate) fn has(&self, namespace: &str) -> bool {
        self.namespaces.contains(namespace) || self.namespaces.contains("*")
    }

    fn admit(&self, owner: &Owner) -> bool {
        (self.has_route && !owner.is_ingress()) || self.has(owner.namespace())
    }
}

#[derive(Default)]
pub(crate) struct Port {
    pub(crate) is_tls: bool,
    pub(crate) certificates: HostMap<Vec<Certificate>>,
    /// The handshake for a server name requests a client certificate if it has CAs here.
    pub(crate) client_cas: HostMap<Vec<Arc<CaBundle>>>,
    /// The server names whose connections are not decrypted. `None` excepts a name from a wider pattern.
    pub(crate) passthrough: HostMap<Option<Arc<Action>>>,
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
    /// Its requests get a 403.
    pub(crate) is_refused: bool,
    /// Only for Ingresses with annotations.
    pub(crate) policy: Option<Box<Policy>>,
}

impl Action {
    pub(crate) fn refusing(rule: Arc<Rule>) -> Self {
        Self {
            backends: rule.backends.iter().map(|_| None).collect(),
            rule,
            is_refused: true,
            policy: None,
        }
    }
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

    /// Its action, and the index of its match in the rule.
    pub(crate) fn parts(&self) -> (&Arc<Action>, usize) {
        (&self.action, self.index)
    }

    fn condition(&self) -> &Match {
        &self.action.rule.matches[self.index]
    }

    /// The wildcard of an Ingress stands for one label.
    fn serves(&self, pattern: HostMatch) -> bool {
        pattern.labels <= 1 || !self.action.rule.is_single_label
    }
}

impl Port {
    /// The action that takes the undecrypted connections for a server name.
    pub(crate) fn passthrough_for(&self, name: &str) -> Option<&Arc<Action>> {
        if self.passthrough.is_empty() {
            return None;
        }
        let (pattern, action) = self.passthrough.matching(name).next()?;
        action
            .as_ref()
            .filter(|it| pattern.labels <= 1 || !it.rule.is_single_label)
    }
}

impl EntryPoint {
    /// The action for a request to a listener of `port`, and the length of the prefix that it has matched.
    pub(crate) fn route<'a>(
        &self,
        port: u16,
        listener: &'a Listener,
        host: &str,
        request: &Parts,
    ) -> Result<(&'a Arc<Action>, usize), StatusCode> {
        let normal = path::normal(request.uri.path());
        // Backends differ in where such a path leads.
        if path::has_parent_segment(normal.as_bytes()) {
            return Err(StatusCode::BAD_REQUEST);
        }
        let (entry, host_rank) = self
            .find((port, listener), host, &normal, request)
            .ok_or(StatusCode::NOT_FOUND)?;
        let found = Found {
            rule: &entry.action.rule,
            path: &entry.condition().path,
            host_rank,
        };
        let path = request.uri.path();
        let is_guarded = self.guards.get(&port).is_some_and(|guards| {
            guards.matching(host).any(|(pattern, guards)| {
                path::readings(path).iter().any(|path| {
                    guards
                        .iter()
                        .any(|it| it.refuses(pattern.rank, path, &found))
                })
            })
        });
        if entry.action.is_refused || is_guarded {
            return Err(StatusCode::FORBIDDEN);
        }
        let matched = match found.path {
            PathMatch::Prefix(prefix) => path::spelled_length(path, prefix),
            _ => path.len(),
        };
        Ok((&entry.action, matched))
    }

    /// The action for an auth request to a client's own host. A rule of another namespace counts only if that shares
    /// this very host with `namespace`: any can add rules for a wildcard, or for a host below another's wildcard.
    pub(crate) fn route_auth(
        &self,
        port: u16,
        host: &str,
        request: &Parts,
        namespace: &str,
    ) -> Option<(Arc<Action>, usize)> {
        let listener = self.ports.get(&port)?.listeners.best(host)?;
        let (action, matched) = self.route(port, listener, host, request).ok()?;
        let (_, entries) = listener.matching(host).next()?;
        let normal = path::normal(request.uri.path());
        let is_exact = self.find((port, listener), host, &normal, request)?.1 == host.len()
            && !host.is_empty();
        let is_shared = is_exact
            && entries
                .iter()
                .any(|it| it.action.rule.owner.namespace() == namespace);
        (is_shared || action.rule.owner.namespace() == namespace).then(|| (action.clone(), matched))
    }

    /// The namespaces whose rules would get requests for a host pattern if it were shared with them.
    pub(crate) fn refused_namespaces(&self, port: u16, host: &str) -> BTreeSet<String> {
        let mut refused = BTreeSet::new();
        let listener = self.ports.get(&port).and_then(|it| it.listeners.best(host));
        let Some((listener, users)) = listener.zip(self.users(port, host)) else {
            return refused;
        };
        for (pattern, entries) in listener.matching(host) {
            let mut takes_all = false;
            for entry in entries.iter().filter(|it| it.serves(pattern)) {
                let owner = &entry.action.rule.owner;
                match users.admit(owner) {
                    true => takes_all |= entry.condition().takes_all(),
                    false => _ = refused.insert(owner.namespace().to_owned()),
                }
            }
            if takes_all {
                break;
            }
        }
        refused
    }

    /// Keeps another namespace's wildcard from passing a host pattern through, and returns that namespace.
    pub(crate) fn except_from_passthrough(&mut self, port: u16, host: &str) -> Option<String> {
        let owner = &self.ports.get(&port)?.passthrough_for(host)?.rule.owner;
        let is_refused = !self.users(port, host)?.admit(owner);
        let namespace = is_refused.then(|| owner.namespace().to_owned())?;
        self.ports.get_mut(&port)?.passthrough.entry(host);
        Some(namespace)
    }

    /// Those of the most specific pattern that has an owner. `None` also if a listener names the host as closely: it is
    /// in this entry point by an administrator's choice, and decides by its `allowedRoutes`.
    fn users(&self, port: u16, host: &str) -> Option<&HostUsers> {
        let mut owned = self.hosts.matching(host);
        let (pattern, users) = owned.find(|it| it.0.labels <= 1 || it.1.has_route)?;
        let listener = self.ports.get(&port)?.listeners.matching(host).next();
        let is_listeners = listener.is_some_and(|it| it.0.rank >= pattern.rank);
        (matches!(port, 80 | 443) && !is_listeners).then_some(users)
    }

    /// The entry for a request with this normal path, and the rank of its host pattern.
    fn find<'a>(
        &self,
        (port, listener): (u16, &'a Listener),
        host: &str,
        path: &str,
        request: &Parts,
    ) -> Option<(&'a Entry, usize)> {
        listener.matching(host).find_map(|(pattern, entries)| {
            // The rules for this very host were checked when they were added.
            let is_wider = pattern.rank < host.len();
            let users = is_wider.then(|| self.users(port, host)).flatten();
            let is_usable = |entry: &Entry| {
                entry.serves(pattern) && users.is_none_or(|it| it.admit(&entry.action.rule.owner))
            };
            let shorter = path.rmatch_indices('/').map(|it| (2, &path[..it.0]));
            let entry = [(0, path), (1, ""), (2, path)]
                .into_iter()
                .chain(shorter)
                .find_map(|key| {
                    let first =
                        entries.partition_point(|it| it.condition().path.compare(key).is_lt());
                    let mut same = entries[first..]
                        .iter()
                        .take_while(|it| it.condition().path.compare(key).is_eq());
                    same.find(|it| is_usable(it) && it.condition().accepts(path, request))
                });
            let has_patterns = matches!(entries.last()?.condition().path, PathMatch::Pattern(..));
            let longer = has_patterns
                .then(|| find_pattern(entries.iter().filter(|it| is_usable(it)), path, entry))
                .flatten();
            Some((longer.or(entry)?, pattern.rank))
        })
    }
}

impl Table {
    pub(crate) fn port(&self, entry: &EntryName, number: u16) -> Option<&Port> {
        self.entry_points.get(entry)?.ports.get(&number)
    }

    /// Those of all entry points.
    pub(crate) fn port_numbers(&self) -> BTreeSet<u16> {
        let entry_points = self.entry_points.values();
        entry_points
            .flat_map(|it| it.ports.keys())
            .copied()
            .collect()
    }

    #[cfg(test)]
    pub(crate) fn shared(&self) -> &EntryPoint {
        &self.entry_points[&EntryName::Shared]
    }

    /// The object of each entry.
    pub(crate) fn owners(&self) -> impl Iterator<Item = &Owner> {
        let ports = self.entry_points.values().flat_map(|it| it.ports.values());
        let listeners = ports.flat_map(|it| it.listeners.values());
        listeners
            .flat_map(HostMap::values)
            .flatten()
            .map(|it| &it.action.rule.owner)
    }

    /// Sorts the entries, which were added oldest first.
    pub(crate) fn finish(&mut self) {
        let listeners = self
            .entry_points
            .values_mut()
            .flat_map(|it| it.ports.values_mut())
            .flat_map(|it| it.listeners.values_mut());
        for entries in listeners.flat_map(HostMap::values_mut) {
            entries.shrink_to_fit();
            entries.sort_by(|a, b| {
                let rank = |it: &Entry| {
                    (
                        Reverse(it.condition().path.text().len()),
                        it.action.rule.is_fallback,
                        it.action.rule.is_unpublished,
                        it.condition().rank(),
                    )
                };
                let by_path = a.condition().path.key().cmp(&b.condition().path.key());
                by_path.then_with(|| rank(a).cmp(&rank(b)))
            });
        }
    }
}

/// The longest pattern that matches, unless the entry that was `found` is no prefix, or at least as long.
fn find_pattern<'a>(
    mut entries: impl Iterator<Item = &'a Entry>,
    path: &str,
    found: Option<&Entry>,
) -> Option<&'a Entry> {
    let length = match found.map(|it| &it.condition().path) {
        Some(PathMatch::Prefix(prefix)) => prefix.len(),
        Some(_) => return None,
        None => 0,
    };
    let path = path::decoded(path);
    // In nginx, `$` also matches before a final line feed.
    let line = path.strip_suffix(b"\n");
    entries.find(|entry| match &entry.condition().path {
        PathMatch::Pattern(text, regex) if text.len() > length => {
            regex.is_match(&path) || line.is_some_and(|it| regex.is_match(it))
        }
        _ => false,
    })
}

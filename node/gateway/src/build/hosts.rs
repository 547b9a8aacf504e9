//! Which namespace has a host.
//!
//! A namespace keeps a host for as long as it claims it. Age alone cannot decide, because an old object can be edited
//! to claim a new host. So the owners carry over from one table to the next, and those of contested hosts are recorded
//! in the IngressClass, for restarts and other servers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use nginxcompat::permissions::{OUTPOST_PATH, Refusal};
use reconcile::informer::Key;

use super::Builder;
use super::ingresses::{HTTP, HTTPS};
use crate::host::HostMap;
use crate::objects::{Meta, Problem};
use crate::table::HostUsers;

#[derive(Default)]
pub(crate) struct Hosts {
    /// The namespace of each host pattern.
    pub(crate) owners: BTreeMap<String, String>,
    /// Those that another namespace uses or tries to.
    pub(crate) contested: BTreeSet<String>,
}

/// An object's use of a host.
pub(super) struct Claim<'a> {
    namespace: &'a str,
    kind: &'static str,
    key: &'a Key,
    meta: &'a Meta,
    /// The namespaces that an Ingress shares it with; `None` for a route.
    guests: Option<&'a [String]>,
    /// It yields to other claims.
    is_alias: bool,
    /// It has only the paths of ACME challenges.
    is_solver: bool,
    /// It has only authentik's path.
    is_outpost: bool,
    has_rules: bool,
}

impl<'a> Builder<'a> {
    /// Needs the Gateways. Routes share hosts as their listeners allow, so nothing is decided without an Ingress.
    pub(super) fn assign_hosts(&mut self) {
        let snapshot = self.snapshot;
        for (key, object) in snapshot
            .ingresses
            .iter()
            .filter(|it| it.1.spec.options.canary.is_none())
        {
            for (host, site) in object.spec.sites.iter().filter(|it| !it.0.is_empty()) {
                self.claims.entry(host).or_default().push(Claim {
                    namespace: &key.namespace,
                    kind: "Ingress",
                    key,
                    meta: &object.meta,
                    guests: Some(&object.spec.guests),
                    is_alias: site.alias_of.is_some(),
                    is_solver: site.rules.iter().all(|it| it.is_challenge()),
                    is_outpost: !site.rules.is_empty()
                        && site.rules.iter().all(|it| it.is_below(OUTPOST_PATH)),
                    has_rules: !site.rules.is_empty(),
                });
            }
        }
        for (key, object) in snapshot
            .routes
            .iter()
            .filter(|_| !snapshot.ingresses.is_empty())
        {
            let route = &object.spec;
            if route
                .parents
                .iter()
                .any(|it| self.is_beside_ingresses(&key.namespace, route, it))
            {
                for host in &route.hostnames {
                    let claim = Claim {
                        namespace: &key.namespace,
                        kind: route.kind.name(),
                        key,
                        meta: &object.meta,
                        guests: None,
                        is_alias: false,
                        is_solver: false,
                        is_outpost: false,
                        has_rules: true,
                    };
                    self.claims.entry(host).or_default().push(claim);
                }
            }
        }
        for (host, claims) in &self.claims {
            let recorded = snapshot
                .own_class
                .as_ref()
                .and_then(|it| it.host_owners.get(*host));
            let known = [recorded, snapshot.host_owners.get(*host)];
            let owner = claims.iter().min_by_key(|claim| {
                let is_other = known.map(|it| it.is_none_or(|it| it != claim.namespace));
                (
                    claim.is_outpost,
                    is_other,
                    claim.meta.created,
                    claim.meta.resource_version.parse::<u64>().ok(),
                )
            });
            self.outcome
                .hosts
                .owners
                .extend(owner.map(|it| ((*host).to_owned(), it.namespace.to_owned())));
        }
    }

    /// Checks that an Ingress or a route in `namespace` may have rules or a certificate for a host.
    pub(super) fn check_host(
        &mut self,
        host: &str,
        namespace: &str,
        is_route: bool,
    ) -> Result<(), Problem> {
        if !self.is_guest(host, namespace) {
            return Ok(());
        }
        let users = self.host_users(host);
        if is_route && users.has_route {
            return Ok(());
        }
        self.outcome.hosts.contested.insert(host.to_owned());
        users.has(namespace).then_some(()).ok_or_else(|| {
            Problem::from(&Refusal::HostTaken {
                host: host.to_owned(),
                namespace: namespace.to_owned(),
            })
        })
    }

    /// Keeps the rest of each host from the wildcards of other namespaces, and from their rules without a host. Needs
    /// all routes and Ingresses.
    pub(super) fn close_hosts(&mut self) {
        let (mut closed, mut owners) = (HostMap::<HostUsers>::default(), Vec::new());
        for host in self.claims.keys() {
            // A solver only borrows the host, which may be served by another namespace's wildcard meanwhile.
            let mut claims = self.own_claims(host);
            if let Some(claim) = claims.find(|it| !(it.is_solver && it.has_rules)) {
                *closed.entry(host) = self.host_users(host);
                owners.push((*host, claim.kind, (claim.key, claim.meta)));
            }
        }
        let closed = Arc::new(closed);
        for entry_point in self.table.entry_points.values_mut() {
            entry_point.hosts = closed.clone();
        }
        for (host, kind, object) in owners {
            let mut strangers = BTreeSet::new();
            for entry_point in self.table.entry_points.values_mut() {
                for port in [HTTP, HTTPS] {
                    strangers.extend(entry_point.refused_namespaces(port, host));
                    strangers.extend(entry_point.except_from_passthrough(port, host));
                }
            }
            for namespace in strangers {
                let host = host.to_owned();
                self.refuse(kind, object, Refusal::UnmatchedPaths { host, namespace });
            }
        }
    }

    /// Whether another namespace has the host.
    pub(super) fn is_guest(&self, host: &str, namespace: &str) -> bool {
        let owner = self.outcome.hosts.owners.get(host);
        owner.is_some_and(|it| it != namespace)
    }

    /// The namespaces, other than its owner, whose routes name a host.
    pub(super) fn guests_with_routes(&self, host: &str) -> BTreeSet<&str> {
        let claims = self.claims.get(host).into_iter().flatten();
        claims
            .filter(|it| it.guests.is_none() && self.is_guest(host, it.namespace))
            .map(|it| it.namespace)
            .collect()
    }

    /// Whether a host has rules of its own, which an alias yields to.
    pub(super) fn has_own_rules(&self, host: &str) -> bool {
        let mut claims = self.claims.get(host).into_iter().flatten();
        claims.any(|it| !it.is_alias && !it.is_solver && self.host_users(host).has(it.namespace))
    }

    fn own_claims(&self, host: &str) -> impl Iterator<Item = &Claim<'a>> {
        let owner = &self.outcome.hosts.owners[host];
        self.claims[host]
            .iter()
            .filter(move |it| it.namespace == owner)
    }

    fn host_users(&self, host: &str) -> HostUsers {
        let mut users = HostUsers::default();
        for claim in self.own_claims(host) {
            users.namespaces.insert(claim.namespace.to_owned());
            users
                .namespaces
                .extend(claim.guests.into_iter().flatten().cloned());
            users.has_route |= claim.guests.is_none();
        }
        let is_shared = |all: &BTreeSet<String>| all.contains(host) || all.contains("*");
        let class = self.snapshot.own_class.as_ref();
        if class.is_some_and(|it| is_shared(&it.shared_hosts)) {
            users.namespaces.insert("*".to_owned());
        }
        users
    }
}

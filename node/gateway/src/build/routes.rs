//! Attaches routes to listeners.

use std::sync::Arc;

use api::selector::LabelSelector;
use reconcile::informer::Key;

use super::ingresses::{HTTP, HTTPS};
use super::references::Protocol;
use super::tls_policies::INVALID_POLICY;
use super::{Builder, RouteOutcome};
use crate::objects::gateway::Listener;
use crate::objects::route::{Parent, Route, RouteKind};
use crate::objects::{Object, Problem};
use crate::source::Snapshot;
use crate::table::{Action, Entry};

impl Builder<'_> {
    pub(super) fn add_route<'a>(&mut self, key: &Key, object: &'a Arc<Object<Route>>) {
        let route = &object.spec;
        let (mut parents, mut actions) = (Vec::new(), None);
        let mut problems = Vec::from_iter(
            route
                .closure
                .iter()
                .map(|it| Problem::closing("InvalidKind", it)),
        );
        let mut attached: Vec<(&'a Key, usize)> = Vec::new();
        for (index, parent) in route.parents.iter().enumerate() {
            if !self.outcome.gateways.contains_key(&parent.gateway) {
                continue;
            }
            let actions: &Vec<Arc<Action>> = actions.get_or_insert_with(|| {
                let (from, rules) = (
                    (route.kind.name(), &*key.namespace),
                    route.rules.iter().flatten(),
                );
                let protocol = match route.kind {
                    RouteKind::Http => Protocol::default(),
                    RouteKind::Grpc => Protocol {
                        is_http2: true,
                        ..Protocol::default()
                    },
                    RouteKind::Tls => Protocol::passthrough(),
                };
                rules
                    .map(|rule| Arc::new(self.action(from, rule, &protocol, &mut problems)))
                    .collect()
            });
            let mut listeners = self.listeners_for(&key.namespace, route, parent);
            if !self.claims.is_empty() && self.is_beside_ingresses(&key.namespace, route, parent) {
                let mut hosts = route.hostnames.iter();
                listeners = hosts
                    .try_for_each(|it| self.check_host(it, &key.namespace, true))
                    .and(listeners);
            }
            if route.kind == RouteKind::Tls {
                listeners = listeners.and_then(|indices| {
                    self.pass_route(&parent.gateway, &indices, route, &actions[0])?;
                    Ok(indices)
                });
            } else {
                self.add_ancestor(&parent.gateway, route);
            }
            for &listener in listeners.iter().flatten() {
                if !attached.contains(&(&parent.gateway, listener)) {
                    attached.push((&parent.gateway, listener));
                    self.attach(&parent.gateway, listener, route, actions);
                }
            }
            parents.push((index, listeners.err()));
        }
        problems.extend(self.finish_backends(route.kind.name(), key));
        self.outcome.routes.push(RouteOutcome {
            key: key.clone(),
            object: object.clone(),
            parents,
            unresolved: problems.into_iter().find(|it| it.reason != INVALID_POLICY),
        });
    }

    /// Whether a parent accepts the route on a port of Ingresses.
    pub(super) fn is_beside_ingresses(
        &self,
        namespace: &str,
        route: &Route,
        parent: &Parent,
    ) -> bool {
        self.outcome
            .gateways
            .get(&parent.gateway)
            .is_some_and(|gateway| {
                let mut indices = self
                    .listeners_for(namespace, route, parent)
                    .into_iter()
                    .flatten();
                indices.any(|it| [HTTP, HTTPS].contains(&gateway.object.spec.listeners[it].port))
            })
    }

    /// The indices of the parent's listeners that accept the route.
    fn listeners_for(
        &self,
        namespace: &str,
        route: &Route,
        parent: &Parent,
    ) -> Result<Vec<usize>, Problem> {
        if let Err(cause) = &route.rules {
            return Err(Problem::new("UnsupportedValue", cause.to_string()));
        }
        let gateway = &self.outcome.gateways[&parent.gateway];
        let listeners = &gateway.object.spec.listeners;
        let mut indices: Vec<usize> = (0..listeners.len()).collect();
        let mut narrow = |keep: &dyn Fn(usize, &Listener) -> bool, reason, message: &str| {
            indices.retain(|index| keep(*index, &listeners[*index]));
            match indices.is_empty() {
                true => Err(Problem::new(reason, message)),
                false => Ok(()),
            }
        };
        let is_named = |_, it: &Listener| {
            parent.section.as_ref().is_none_or(|name| *name == it.name)
                && parent.port.is_none_or(|port| port == u64::from(it.port))
        };
        narrow(
            &is_named,
            "NoMatchingParent",
            "The Gateway has no listener with this name and port",
        )?;
        let is_allowed = |index: usize, it: &Listener| {
            gateway.listeners[index].kinds.contains(&route.kind)
                && admits(self.snapshot, &parent.gateway, it, namespace)
        };
        narrow(
            &is_allowed,
            "NotAllowedByListeners",
            "No listener allows this kind from this namespace",
        )?;
        let has_host = |_, it: &Listener| route.hosts_on(&it.hostname).next().is_some();
        narrow(
            &has_host,
            "NoMatchingListenerHostname",
            "No listener has one of the route's hostnames",
        )?;
        Ok(indices)
    }

    fn attach(&mut self, gateway: &Key, index: usize, route: &Route, actions: &[Arc<Action>]) {
        let Some(gateway) = self.outcome.gateways.get_mut(gateway) else {
            return;
        };
        let (outcome, listener) = (
            &mut gateway.listeners[index],
            &gateway.object.spec.listeners[index],
        );
        outcome.attached_routes += 1;
        let entry_point = self.table.entry_points.get_mut(&gateway.entry);
        let port = entry_point.and_then(|it| it.ports.get_mut(&listener.port));
        let Some(port) = port.filter(|_| outcome.is_served && route.kind != RouteKind::Tls) else {
            return;
        };
        let routes = port.listeners.entry(&listener.hostname);
        for host in route.hosts_on(&listener.hostname) {
            routes
                .entry(host)
                .extend(actions.iter().flat_map(Entry::all));
        }
    }
}

/// Whether a listener allows routes from a namespace.
fn admits(snapshot: &Snapshot, gateway: &Key, listener: &Listener, namespace: &str) -> bool {
    let allowed = &listener.allowed_routes.namespaces;
    match &*allowed.from {
        "All" => true,
        "" | "Same" => gateway.namespace == namespace,
        "Selector" => {
            let key = Key {
                namespace: String::new(),
                name: namespace.to_owned(),
            };
            let pair = snapshot
                .namespaces
                .get(&key)
                .zip(LabelSelector::from_object(&allowed.selector).ok());
            pair.is_some_and(|(labels, selector)| {
                selector.matches(|key| labels.get(key).map(String::as_str))
            })
        }
        _ => false,
    }
}

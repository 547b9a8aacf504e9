//! Builds the routing table from a snapshot, and decides what each object's status says. An invalid object affects no
//! other, and of two in conflict the older wins.

mod annotations;
mod canaries;
mod entry_points;
mod hosts;
mod ingress_tls;
mod ingresses;
mod listeners;
mod passthrough;
mod port_owners;
mod references;
mod routes;
mod server_snippets;
#[cfg(test)]
mod tests;
mod tls_policies;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use k8s_openapi::api::core::v1::ObjectReference;
use nginxcompat::permissions::{PortOwners, Refusal};
use reconcile::informer::Key;

use crate::GROUP;
use crate::addressing::EntryName;
use crate::backend::Backends;
use crate::objects::entry_service::EntryService;
use crate::objects::gateway::{Gateway, GatewayClass};
use crate::objects::ingress::Ingress;
use crate::objects::ingress_class::IngressClass;
use crate::objects::route::{Route, RouteKind};
use crate::objects::{Meta, Object, Problem};
use crate::source::Snapshot;
use crate::table::Table;
pub(crate) use entry_points::EntryOutcome;
pub(crate) use tls_policies::TlsPolicyOutcome;

/// The desired status of the objects, apart from what the servers report.
#[derive(Default)]
pub(crate) struct Outcome {
    pub(crate) classes: Vec<(Key, Arc<Object<GatewayClass>>, Option<Problem>)>,
    pub(crate) gateways: BTreeMap<Key, GatewayOutcome>,
    pub(crate) routes: Vec<RouteOutcome>,
    pub(crate) ingresses: Vec<IngressOutcome>,
    pub(crate) tls_policies: Vec<TlsPolicyOutcome>,
    pub(crate) entry_points: BTreeMap<EntryName, EntryOutcome>,
    /// An entry point that is absent has no Gateway and no class.
    pub(crate) is_complete: bool,
    pub(crate) has_pool: bool,
    /// The Services that entry points have.
    pub(crate) services: BTreeMap<EntryName, EntryService>,
    /// For objects whose status is not the gateway's.
    pub(crate) warnings: Vec<(ObjectReference, Problem)>,
    /// What release 0.1.3 allowed, with the kind and key of its object. The problems and warnings report it too.
    pub(crate) refusals: BTreeSet<(&'static str, Key, Refusal)>,
    pub(crate) hosts: hosts::Hosts,
    pub(crate) port_owners: PortOwners,
    pub(crate) own_class: Option<Arc<IngressClass>>,
    /// The external names whose addresses the table needs.
    pub(crate) names: BTreeSet<String>,
}

pub(crate) struct GatewayOutcome {
    pub(crate) entry: EntryName,
    pub(crate) object: Arc<Object<Gateway>>,
    pub(crate) rejected: Option<Problem>,
    /// In the order of the spec.
    pub(crate) listeners: Vec<ListenerOutcome>,
}

#[derive(Default)]
pub(crate) struct ListenerOutcome {
    pub(crate) kinds: Vec<RouteKind>,
    pub(crate) attached_routes: u32,
    pub(crate) rejected: Option<Problem>,
    pub(crate) conflict: Option<Problem>,
    pub(crate) unresolved: Option<Problem>,
    /// Whether it is in the table.
    pub(crate) is_served: bool,
}

#[derive(Clone, PartialEq)]
pub(crate) struct RouteOutcome {
    pub(crate) key: Key,
    pub(crate) object: Arc<Object<Route>>,
    /// The indices of the parents that are Pintle's Gateways, and why each does not accept the route.
    pub(crate) parents: Vec<(usize, Option<Problem>)>,
    pub(crate) unresolved: Option<Problem>,
}

pub(crate) struct IngressOutcome {
    pub(crate) entry: EntryName,
    pub(crate) key: Key,
    pub(crate) object: Arc<Object<Ingress>>,
    pub(crate) ports: Vec<u16>,
    /// It redirects to HTTPS although neither an annotation nor a setting asks for that.
    pub(crate) redirects_by_default: bool,
    pub(crate) problems: Vec<Problem>,
}

struct Builder<'a> {
    snapshot: &'a Snapshot,
    backends: &'a mut Backends,
    table: Table,
    outcome: Outcome,
    claims: BTreeMap<&'a str, Vec<hosts::Claim<'a>>>,
    /// The ports of all Gateways.
    listener_ports: BTreeSet<u16>,
    /// What `backendHosts` lacks for the object that is being added.
    unlisted: BTreeSet<Refusal>,
    protected: Vec<passthrough::Protected<'a>>,
    /// For each Service, the port names and indices of its BackendTLSPolicies, oldest first.
    tls_targets: BTreeMap<Key, Vec<(Option<&'a str>, usize)>>,
}

pub(crate) fn build(snapshot: &Snapshot, backends: &mut Backends) -> (Table, Outcome) {
    backends.prune();
    let (table, outcome) = (Table::default(), Outcome::default());
    let mut builder = Builder {
        snapshot,
        backends,
        table,
        outcome,
        claims: BTreeMap::new(),
        listener_ports: BTreeSet::new(),
        unlisted: BTreeSet::new(),
        protected: Vec::new(),
        tls_targets: BTreeMap::new(),
    };
    builder.add_settings();
    builder.add_tls_policies();
    for (key, class) in &snapshot.classes {
        let rejected = class.spec.parameters_ref.as_ref().map(|_| no_parameters());
        builder
            .outcome
            .classes
            .push((key.clone(), class.clone(), rejected));
    }
    builder.assign_ports();
    for (key, gateway) in oldest_first(&snapshot.gateways) {
        builder.add_gateway(key, gateway);
    }
    builder.assign_hosts();
    let routes = oldest_first(snapshot.routes.iter().map(|it| (&it.0, &it.1)));
    let (passed, decrypted): (Vec<_>, Vec<_>) = routes
        .into_iter()
        .partition(|it| it.1.spec.kind == RouteKind::Tls);
    for (key, route) in decrypted {
        builder.add_route(key, route);
    }
    builder.add_ingresses();
    for (key, route) in passed {
        builder.add_route(key, route);
    }
    builder.finish_passthrough();
    builder.close_hosts();
    builder.finish_entry_points();
    builder.table.finish();
    (builder.table, builder.outcome)
}

impl Builder<'_> {
    fn add_settings(&mut self) {
        let settings = &self.snapshot.settings;
        self.table.settings = settings.proxy.clone();
        self.outcome.own_class.clone_from(&self.snapshot.own_class);
        for key in &settings.invalid {
            let message = format!("The setting {key} is unknown, or its value is invalid");
            self.warn(&settings.reference, Problem::new("InvalidSetting", message));
        }
    }

    fn refuse(&mut self, kind: &'static str, (key, meta): (&Key, &Meta), refusal: Refusal) {
        self.warn(&reference(kind, key, meta), Problem::from(&refusal));
        self.outcome.refusals.insert((kind, key.clone(), refusal));
    }

    fn warn(&mut self, object: &ObjectReference, problem: Problem) {
        self.outcome.warnings.push((object.clone(), problem));
    }
}

/// The subject of an Event: an Ingress, or an object of Gateway API.
fn reference(kind: &str, key: &Key, meta: &Meta) -> ObjectReference {
    let group = match kind {
        "Ingress" => "networking.k8s.io",
        _ => GROUP,
    };
    ObjectReference {
        api_version: Some(format!("{group}/v1")),
        kind: Some(kind.to_owned()),
        namespace: Some(key.namespace.clone()),
        name: Some(key.name.clone()),
        uid: Some(meta.uid.to_string()),
        ..ObjectReference::default()
    }
}

fn key(namespace: &str, name: &str) -> Key {
    Key {
        namespace: namespace.to_owned(),
        name: name.to_owned(),
    }
}

type Keyed<'a, S> = (&'a Key, &'a Arc<Object<S>>);

/// Objects of the same age stay in the order of their keys.
fn oldest_first<'a, S>(objects: impl IntoIterator<Item = Keyed<'a, S>>) -> Vec<Keyed<'a, S>> {
    let mut objects: Vec<_> = objects.into_iter().collect();
    objects.sort_by_cached_key(|it| it.1.meta.created);
    objects
}

fn no_parameters() -> Problem {
    Problem::new("InvalidParameters", "parametersRef is not supported")
}

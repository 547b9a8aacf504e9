//! Gives each Gateway and IngressClass its entry point, and each entry point its addresses.
//!
//! One is dedicated if there is a pool, whether or not that has an address left. It stays so for as long as it has a
//! Service, so that the loss of the pool does not publish an internal Gateway on the nodes' addresses.

use std::net::IpAddr;

use k8s_openapi::api::core::v1::ObjectReference;

use super::Builder;
use crate::addressing::EntryName;
use crate::install::CLASS;
use crate::objects::ingress::Ingress;
use crate::objects::{Problem, entry_service};

/// What an entry point's Service and the status of its objects need.
#[derive(Default)]
pub(crate) struct EntryOutcome {
    /// The Gateways and IngressClasses that it serves.
    pub(crate) users: Vec<ObjectReference>,
    pub(crate) ports: Vec<u16>,
    /// The addresses that they ask for, as they are written.
    pub(crate) wanted: Vec<String>,
    /// The floating addresses that lead to it.
    pub(crate) addresses: Vec<IpAddr>,
}

impl Builder<'_> {
    /// `own` if that is dedicated, and otherwise the shared entry point.
    pub(super) fn entry_for(&self, own: EntryName) -> EntryName {
        if self.snapshot.pool.is_some() || self.snapshot.entry_services.contains_key(&own) {
            own
        } else {
            EntryName::Shared
        }
    }

    pub(super) fn entry_outcome(&mut self, entry: &EntryName) -> &mut EntryOutcome {
        self.outcome.entry_points.entry(entry.clone()).or_default()
    }

    pub(super) fn class_of(&self, ingress: &Ingress) -> String {
        let default = self.snapshot.default_class.as_deref().unwrap_or(CLASS);
        ingress.class.as_deref().unwrap_or(default).to_owned()
    }

    /// The entry point of an Ingress, whose class becomes one of its users.
    pub(super) fn enter_ingress(&mut self, ingress: &Ingress) -> EntryName {
        let (snapshot, name) = (self.snapshot, self.class_of(ingress));
        let entry = self.class_entry(&name);
        let users = &mut self.entry_outcome(&entry).users;
        if let Some(class) = snapshot.ingress_classes.get(&name)
            && !users.contains(&class.reference)
        {
            users.push(class.reference.clone());
        }
        entry
    }

    /// Needs all Gateways and Ingresses.
    pub(super) fn finish_entry_points(&mut self) {
        let snapshot = self.snapshot;
        // A class keeps its addresses while it has no Ingress.
        for (name, class) in &snapshot.ingress_classes {
            let entry = self.class_entry(name);
            self.entry_outcome(&entry)
                .wanted
                .clone_from(&class.wanted_addresses);
        }
        for (entry, outcome) in &mut self.outcome.entry_points {
            let served = self.table.entry_points.entry(entry.clone()).or_default();
            outcome.ports = served.ports.keys().copied().collect();
        }
        self.outcome.is_complete = snapshot.is_complete;
        self.outcome.has_pool = snapshot.pool.is_some();
        self.outcome.services.clone_from(&snapshot.entry_services);
        self.assign_addresses();
        if snapshot.pool.is_none() {
            self.warn_without_pool();
        }
    }

    pub(super) fn class_entry(&self, name: &str) -> EntryName {
        if name == CLASS {
            return EntryName::Shared;
        }
        self.entry_for(EntryName::IngressClass(name.to_owned()))
    }

    fn assign_addresses(&mut self) {
        let addressing = &mut self.table.addressing;
        addressing.pool = self.snapshot.pool.clone().unwrap_or_default();
        addressing.nodes.clone_from(&self.snapshot.node_addresses);
        for (entry, service) in &self.snapshot.entry_services {
            let outcome = self.outcome.entry_points.get(entry);
            for address in service
                .addresses()
                .filter(|it| !addressing.nodes.contains(it))
            {
                let is_usable = outcome.is_some_and(|it| it.accepts(address))
                    && !addressing.assigned.contains_key(&address);
                addressing
                    .assigned
                    .insert(address, is_usable.then(|| entry.clone()));
            }
        }
        // An address that has left the pool stays on its holder for a moment.
        for address in self.snapshot.held_addresses.difference(&addressing.nodes) {
            addressing.assigned.entry(*address).or_default();
        }
        for (address, entry) in addressing.routed() {
            if let Some(outcome) = self.outcome.entry_points.get_mut(entry) {
                outcome.addresses.push(address);
            }
        }
    }

    fn warn_without_pool(&mut self) {
        let all = self.outcome.entry_points.iter();
        for (entry, outcome) in all.filter(|it| *it.0 != EntryName::Shared) {
            let warnings = outcome
                .users
                .iter()
                .map(|it| (it.clone(), lost_pool(entry)));
            self.outcome.warnings.extend(warnings);
        }
    }
}

impl EntryOutcome {
    /// An address that is asked for and not assigned.
    pub(crate) fn missing_address(&self) -> Option<&String> {
        let is_assigned = |text: &str| text.parse().is_ok_and(|it| self.addresses.contains(&it));
        self.wanted.iter().find(|it| !is_assigned(it))
    }

    fn accepts(&self, address: IpAddr) -> bool {
        self.wanted.is_empty() || self.wanted.iter().any(|it| it.parse() == Ok(address))
    }
}

fn lost_pool(entry: &EntryName) -> Problem {
    let message = format!(
        "Not served, because the address pool is gone. Set --address-pool again, or publish this on the nodes' addresses with: kubectl delete service -n {} {}",
        entry_service::NAMESPACE,
        entry_service::name(entry)
    );
    Problem::new("NoAddressPool", message)
}

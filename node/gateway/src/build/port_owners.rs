//! Which Gateway or IngressClass has a port of the servers' addresses, in a cluster without a pool.
//!
//! The first to use a port has it. The owners are recorded in the entry point's Service, because age alone would let an
//! edit of an old Ingress take a site offline, and the deletion of the public Gateway publish the internal one.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use nginxcompat::permissions::{Refusal, port_group};

use super::Builder;
use super::ingresses::HTTP;
use crate::addressing::EntryName;

/// The record must fit into an object's annotations.
const MAX_RECORDED_NAMES: usize = 4;

impl Builder<'_> {
    /// Needs the GatewayClasses.
    pub(super) fn assign_ports(&mut self) {
        let snapshot = self.snapshot;
        if snapshot.pool.is_some() {
            return;
        }
        let service = snapshot.entry_services.get(&EntryName::Shared);
        let mut recorded = service.and_then(|it| it.port_owners()).unwrap_or_default();
        for (port, users) in self.port_users() {
            let mut users = Vec::from_iter(users);
            users.sort_by_key(|it| it.1);
            let users: Vec<String> = users.into_iter().map(|it| it.0).collect();
            // An owner that is gone keeps its port for as long as one that it has kept out is there.
            let known = recorded.remove(&port);
            let known = known.filter(|names| names.iter().any(|it| users.contains(it)));
            let mut names = vec![known.as_ref().unwrap_or(&users)[0].clone()];
            self.outcome.port_owners.insert(port, names.clone());
            let refused = users
                .into_iter()
                .filter(|it| self.check_port(it, port).is_err());
            names.extend(refused.take(MAX_RECORDED_NAMES - 1));
            self.outcome.port_owners.insert(port, names);
        }
        if !self.outcome.port_owners.is_empty() {
            self.entry_outcome(&EntryName::Shared);
        }
    }

    /// Checks a Gateway or a class of the shared entry point.
    pub(super) fn check_port(&self, user: &str, port: u16) -> Result<(), Refusal> {
        let permissions = &self.snapshot.settings.permissions;
        permissions.check_port(&self.outcome.port_owners, user, port)
    }

    /// For each group of ports, those that want it, and since when. A class counts from its oldest Ingress.
    fn port_users(&self) -> BTreeMap<u16, BTreeMap<String, Option<Timestamp>>> {
        let mut wishes = BTreeSet::new();
        for (key, gateway) in &self.snapshot.gateways {
            let own = EntryName::gateway(&key.namespace, &key.name);
            let entry = self.entry_for(own.clone());
            if entry == EntryName::Shared && self.check_gateway(&gateway.spec, &entry).is_ok() {
                let ports = gateway.spec.listeners.iter().map(|it| port_group(it.port));
                wishes.extend(ports.map(|port| (gateway.meta.created, port, own.clone())));
            }
        }
        for ingress in self.snapshot.ingresses.values() {
            let class = self.class_of(&ingress.spec);
            if self.class_entry(&class) == EntryName::Shared {
                wishes.insert((ingress.meta.created, HTTP, EntryName::IngressClass(class)));
            }
        }
        let mut users = BTreeMap::<u16, BTreeMap<_, _>>::new();
        for (created, port, user) in wishes {
            let of_port = users.entry(port).or_default();
            of_port.entry(user.to_string()).or_insert(created);
        }
        users
    }
}

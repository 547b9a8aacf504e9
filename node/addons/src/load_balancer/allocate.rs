//! Decides which addresses of the pool each Service gets.
//!
//! A Service keeps what it has. Then requests are granted, and then the others get the first free addresses. Within
//! each step the oldest Service goes first. An address that an entry point of the gateway has freed is the first choice
//! for that one, and the last for all others.
//!
//! Services share an address if they ask for it or [belong together](Balancer::belongs_with), and if their ports allow it.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use floating::host::Link;
use floating::neighbor::Mac;
use floating::pool::Pool;
use reconcile::informer::Key;

use super::Balancer;
use super::assign::Assignment;

/// The most addresses in use, so that a node's report fits its annotations.
pub(super) const MAX_ADDRESSES: usize = 1024;
pub(super) const UNAVAILABLE: &str = "AddressUnavailable";
/// A router may forward these to a gateway's address before the gateway has a listener on them.
const GATEWAY_PORTS: [&str; 2] = ["TCP/80", "TCP/443"];

/// What is known of the pool's addresses, apart from the Services that get them.
#[derive(Default)]
pub(super) struct Network {
    pub(super) pool: Pool,
    /// The links of all nodes.
    pub(super) links: BTreeSet<Link>,
    pub(super) api: Vec<IpAddr>,
    /// The addresses that Nodes list as their own, each with the Node's name.
    pub(super) nodes: BTreeMap<IpAddr, String>,
    /// The addresses that are known to be from the pool. A Service that is older than the pool has those of nodes.
    pub(super) floating: BTreeSet<IpAddr>,
    /// The addresses that other machines answer for.
    pub(super) occupied: BTreeMap<IpAddr, Mac>,
    /// The name of the gateway's Service that last had each address.
    pub(super) last_gateways: BTreeMap<IpAddr, String>,
    /// The Services whose ports or pods have changed since they got their addresses. They yield to those that share one.
    pub(super) changed: BTreeSet<Key>,
}

#[derive(Debug, thiserror::Error)]
enum Refusal {
    #[error("it is outside the address pool {0}")]
    OutsidePool(Pool),
    #[error("it belongs to {0}")]
    Taken(String),
    #[error("its port {1} belongs to Service {0}")]
    PortTaken(Key, String),
    #[error(
        "it belongs to Service {0}, and with externalTrafficPolicy Local only Services of the same pods can share it"
    )]
    Local(Key),
    #[error("it is public, and the Service has an annotation for an internal load balancer")]
    Public,
    #[error("the machine {0} answers for it")]
    Occupied(Mac),
    #[error("it is no host address on the nodes' links: {0}")]
    NoLink(String),
    #[error("the cluster has reached its limit of {MAX_ADDRESSES} floating addresses")]
    Limit,
}

/// A Service's need for an address of one family.
struct Slot<'a, 'n> {
    service: &'a Key,
    balancer: &'n Balancer,
    is_ipv6: bool,
    requested: Option<IpAddr>,
    current: Option<IpAddr>,
    granted: Option<IpAddr>,
}

struct Allocation<'a, 'n> {
    network: &'n Network,
    owners: BTreeMap<IpAddr, Vec<(&'a Key, &'n Balancer)>>,
    assignments: BTreeMap<&'a Key, Assignment>,
}

pub(super) fn allocate<'a>(
    services: &[(&'a Key, Balancer)],
    network: &Network,
) -> BTreeMap<&'a Key, Assignment> {
    let mut allocation = Allocation {
        network,
        owners: BTreeMap::new(),
        assignments: BTreeMap::new(),
    };
    let mut by_age: Vec<_> = services.iter().collect();
    // A gateway that opens a port keeps its address, and a Service with that port has to leave.
    by_age.sort_by_key(|(key, service)| {
        let keeps_ports = service.is_gateway && !service.addresses.is_empty();
        (
            !keeps_ports,
            network.changed.contains(*key),
            service.created,
            *key,
        )
    });
    let mut slots = Vec::new();
    for (key, service) in by_age {
        slots.extend(allocation.slots(key, service));
    }
    for step in [Allocation::keep, Allocation::grant, Allocation::choose] {
        for slot in slots.iter_mut().filter(|it| it.granted.is_none()) {
            slot.granted = step(&mut allocation, slot);
            if let Some(address) = slot.granted {
                allocation
                    .owners
                    .entry(address)
                    .or_default()
                    .push((slot.service, slot.balancer));
            }
        }
    }
    for slot in slots {
        let assignment = allocation.assignments.entry(slot.service).or_default();
        assignment
            .addresses
            .extend(slot.granted.map(|it| it.to_string()));
    }
    allocation.assignments
}

impl Network {
    /// The addresses of a slot's family, the best first, whether or not they are free.
    fn choices(&self, slot: &Slot<'_, '_>) -> impl Iterator<Item = IpAddr> {
        let own = self
            .last_gateways
            .iter()
            .filter(|(_, name)| slot.balancer.is_gateway && **name == slot.service.name)
            .map(|(address, _)| *address);
        let unused = self
            .pool
            .addresses(2 * MAX_ADDRESSES)
            .filter(|it| !self.last_gateways.contains_key(it));
        let freed = self.last_gateways.keys().copied();
        own.chain(unused)
            .chain(freed)
            .filter(|it| it.is_ipv6() == slot.is_ipv6)
    }
}

impl<'a, 'n> Allocation<'a, 'n> {
    /// A Service with a malformed request gets no new address, and loses none.
    fn slots(&mut self, key: &'a Key, service: &'n Balancer) -> Vec<Slot<'a, 'n>> {
        let pool = &self.network.pool;
        let empty_slot = |is_ipv6| Slot {
            service: key,
            balancer: service,
            is_ipv6,
            requested: None,
            current: service
                .ips()
                .find(|it| it.is_ipv6() == is_ipv6 && pool.contains(*it)),
            granted: None,
        };
        let mut slots: Vec<Slot<'a, 'n>> = service
            .pool_families()
            .into_iter()
            .map(empty_slot)
            .collect();
        let requests = service.requests();
        for text in &requests {
            let address = text.parse::<IpAddr>().ok();
            let fits = |slot: &Slot<'_, '_>| {
                slot.requested.is_none() && address.is_some_and(|it| it.is_ipv6() == slot.is_ipv6)
            };
            let Some(position) = slots.iter().position(fits) else {
                let message = format!(
                    "Cannot use {text:?}: request at most one IP address for each IP family of the Service"
                );
                self.warn(key, UNAVAILABLE, message);
                slots.retain(|it| it.current.is_some() || it.requested.is_some());
                return slots;
            };
            slots[position].requested = address;
        }
        let takes_others = !service.is_gateway || requests.is_empty();
        slots.retain(|it| it.requested.is_some() || (takes_others && pool.has_family(it.is_ipv6)));
        slots
    }

    /// Trouble on the link may pass, and costs no Service its address. Nor does a Node that lists it later.
    fn keep(&mut self, slot: &Slot<'a, 'n>) -> Option<IpAddr> {
        let address = slot
            .current
            .filter(|it| slot.requested.is_none_or(|requested| requested == *it))?;
        self.check_unused(slot, address).ok()?;
        if self.network.nodes.contains_key(&address) && !self.network.floating.contains(&address) {
            return None;
        }
        if let Err(refusal) = self.check_link(address) {
            self.refuse(slot, address, &refusal);
        }
        Some(address)
    }

    fn grant(&mut self, slot: &Slot<'a, 'n>) -> Option<IpAddr> {
        let address = slot.requested?;
        if let Err(refusal) = self.check(slot, address) {
            self.refuse(slot, address, &refusal);
            return None;
        }
        Some(address)
    }

    fn choose(&mut self, slot: &Slot<'a, 'n>) -> Option<IpAddr> {
        if slot.requested.is_some() {
            return None;
        }
        let pool = &self.network.pool;
        let is_welcome = |address: &&IpAddr| {
            address.is_ipv6() == slot.is_ipv6
                && self.owners[*address]
                    .iter()
                    .any(|it| it.1.belongs_with(slot.balancer))
                && self.check(slot, **address).is_ok()
        };
        if let Some(shared) = self.owners.keys().find(is_welcome) {
            return Some(*shared);
        }
        let mut example = None;
        for address in self
            .network
            .choices(slot)
            .filter(|it| !self.owners.contains_key(it))
        {
            match self.check(slot, address) {
                Ok(()) => return Some(address),
                Err(Refusal::Taken(_)) => {}
                Err(refusal) => {
                    example.get_or_insert_with(|| format!("; cannot use {address}: {refusal}"));
                }
            }
        }
        let family = if slot.is_ipv6 { "IPv6" } else { "IPv4" };
        let example = example.unwrap_or_default();
        self.warn(
            slot.service,
            "PoolExhausted",
            format!("The address pool {pool} has no free {family} address{example}"),
        );
        None
    }

    fn check(&self, slot: &Slot<'a, 'n>, address: IpAddr) -> Result<(), Refusal> {
        self.check_unused(slot, address)?;
        self.check_link(address)
    }

    fn check_unused(&self, slot: &Slot<'a, 'n>, address: IpAddr) -> Result<(), Refusal> {
        if !self.network.pool.contains(address) {
            return Err(Refusal::OutsidePool(self.network.pool.clone()));
        }
        if !slot.balancer.admits(&address.to_string()) {
            return Err(Refusal::Public);
        }
        if self.network.api.contains(&address) {
            return Err(Refusal::Taken("the API".to_owned()));
        }
        if let Some(owners) = self.owners.get(&address) {
            return owners
                .iter()
                .try_for_each(|(key, owner)| check_sharing(key, owner, slot.balancer));
        }
        if self.owners.len() >= MAX_ADDRESSES {
            return Err(Refusal::Limit);
        }
        Ok(())
    }

    fn check_link(&self, address: IpAddr) -> Result<(), Refusal> {
        if let Some(name) = self.network.nodes.get(&address) {
            return Err(Refusal::Taken(format!("node {name}")));
        }
        if let Some(mac) = self.network.occupied.get(&address) {
            return Err(Refusal::Occupied(*mac));
        }
        if !self.network.links.iter().any(|it| it.admits(address)) {
            return Err(Refusal::NoLink(Link::list(&self.network.links)));
        }
        Ok(())
    }

    fn refuse(&mut self, slot: &Slot<'a, 'n>, address: IpAddr, refusal: &Refusal) {
        self.warn(
            slot.service,
            UNAVAILABLE,
            format!("Cannot use {address}: {refusal}"),
        );
    }

    fn warn(&mut self, service: &'a Key, reason: &'static str, message: String) {
        self.assignments
            .entry(service)
            .or_default()
            .problems
            .push((reason, message));
    }
}

/// Checks that `guest` can have the address of `owner` too.
fn check_sharing(key: &Key, owner: &Balancer, guest: &Balancer) -> Result<(), Refusal> {
    if owner.is_gateway && guest.is_gateway {
        return Err(Refusal::Taken(format!("Service {key}")));
    }
    let has = |service: &Balancer, port: &String| {
        service.ports.contains(port)
            || (service.is_gateway && GATEWAY_PORTS.contains(&port.as_str()))
    };
    let mut ports = guest.ports.iter().chain(&owner.ports);
    if let Some(port) = ports.find(|it| has(owner, it) && has(guest, it)) {
        return Err(Refusal::PortTaken(key.clone(), port.clone()));
    }
    // One machine holds the address, and needs an endpoint of each.
    if (owner.is_local || guest.is_local) && !owner.has_same_pods(guest) {
        return Err(Refusal::Local(key.clone()));
    }
    Ok(())
}

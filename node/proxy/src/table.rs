//! The kube-proxy nftables table of one IP family: its base chains, the entries of Services, and the diff from the
//! current to the desired state.
//!
//! Names match Kubernetes' kube-proxy, so that its tools and this proxy recognize each other's rules. Hooks and priorities:
//!
//! ```text
//! prerouting, output ─ -110 ─▶ firewall-ips, firewall-nodeports: load balancer source ranges
//!                    ─ -100 ─▶ services: cluster IPs, external IPs, load balancers, node ports ─▶ an endpoint
//! input, forward, output ─ 0 ─▶ addresses without endpoints: rejected or dropped
//! postrouting ─ 100 ─▶ masquerade marked packets and hairpin traffic
//! ```

#[cfg(test)]
mod sync_tests;
#[cfg(test)]
mod tests;
mod written;

use std::collections::{BTreeMap, BTreeSet};

use nftables::{Batch, Chain, Data, Element, Family, Field, Hook, Prefix, Rule, Table, priority};

use self::written::Written;
use crate::layout::{INVALID, MASQUERADE, Map, REJECT};
use crate::rules::{Datagrams, Entry, ServiceRules, Settings};

/// The name of the tables.
pub(crate) const NAME: &str = "kube-proxy";
/// The chain that dispatches to the Services' chains.
const SERVICES: &str = "services";

/// Identifies a Service. Its order decides between two Services that claim the same address.
pub(crate) type Owner = String;
/// The data that each Service wants an element to have.
type Claims = BTreeMap<(Entry, Owner), Option<Data>>;

/// The Services' contents of the table, as last written.
#[derive(Debug)]
pub(crate) struct State {
    table: Table,
    ipv6: bool,
    settings: Settings,
    written: BTreeMap<Owner, Written>,
    claims: Claims,
    /// Empty chains that are not deleted yet: before Linux 6.2 a chain counts as used for a while after the last
    /// element that referred to it.
    retired: BTreeSet<String>,
}

impl State {
    /// The state of a table with unknown contents; begin with [`Self::reset`].
    pub(crate) fn new(ipv6: bool, settings: Settings) -> Self {
        let family = if ipv6 { Family::Ip6 } else { Family::Ip };
        Self {
            table: Table::new(family, NAME),
            ipv6,
            settings,
            written: BTreeMap::new(),
            claims: BTreeMap::new(),
            retired: BTreeSet::new(),
        }
    }

    pub(crate) fn is_ipv6(&self) -> bool {
        self.ipv6
    }

    pub(crate) fn table(&self) -> &Table {
        &self.table
    }

    /// The batch that rewrites the whole table with these Services. Clients keep their session affinity.
    pub(crate) fn reset(
        &mut self,
        settings: Settings,
        rules_by_service: impl IntoIterator<Item = (Owner, ServiceRules)>,
    ) -> Batch {
        *self = Self::new(self.ipv6, settings);
        let mut batch = Batch::default();
        batch.rewrite_table(&self.table);
        self.base(&mut batch);
        self.write(&mut batch, rules_by_service);
        batch
    }

    /// The batch that updates these Services; empty rules remove one.
    pub(crate) fn change(&mut self, rules_by_service: BTreeMap<Owner, ServiceRules>) -> Batch {
        let mut batch = Batch::default();
        self.write(&mut batch, rules_by_service);
        batch
    }

    /// Removes chains that are empty since an earlier change.
    pub(crate) fn sweep(&mut self) -> Batch {
        let mut batch = Batch::default();
        for chain in std::mem::take(&mut self.retired) {
            batch.delete_chain(&self.table, &chain);
        }
        batch
    }

    pub(crate) fn has_retired(&self) -> bool {
        !self.retired.is_empty()
    }

    /// The valid UDP endpoints of each Service address.
    pub(crate) fn datagrams(&self) -> Datagrams {
        let all = self.written.values().flat_map(|it| &it.datagrams);
        all.map(|(key, endpoints)| (*key, endpoints.clone()))
            .collect()
    }

    /// Whether these rules change the UDP endpoints.
    pub(crate) fn changes_datagrams(
        &self,
        rules_by_service: &BTreeMap<Owner, ServiceRules>,
    ) -> bool {
        let known = |owner| self.written.get(owner).map(|it| &it.datagrams);
        let none = Datagrams::new();
        rules_by_service
            .iter()
            .any(|(owner, service_rules)| *known(owner).unwrap_or(&none) != service_rules.datagrams)
    }

    /// An object is created before the references to it, and deleted after them.
    fn write(
        &mut self,
        batch: &mut Batch,
        rules_by_service: impl IntoIterator<Item = (Owner, ServiceRules)>,
    ) {
        let mut before = BTreeMap::new();
        let mut unused_chains = Vec::new();
        let mut unused_sets = Vec::new();
        for (owner, rules) in rules_by_service {
            let known = self.written.remove(&owner).unwrap_or_default();
            for entry in known.entries.iter().chain(rules.entries.keys()) {
                let holds = || holder(&self.claims, entry).cloned();
                before.entry(entry.clone()).or_insert_with(holds);
            }
            let written = self.write_chains(batch, &known, &rules);
            for entry in known.entries {
                self.claims.remove(&(entry, owner.clone()));
            }
            for (entry, data) in rules.entries {
                self.claims.insert((entry, owner.clone()), data);
            }
            let chains = known.chains.into_iter().map(|chain| chain.name);
            unused_chains.extend(chains.filter(|name| written.digest(name).is_none()));
            let sets = known.dynamic_sets.into_iter();
            unused_sets.extend(sets.filter(|name| !written.has_set(name)));
            if written != Written::default() {
                self.written.insert(owner, written);
            }
        }
        self.elements(batch, &before);
        for name in unused_chains {
            batch.flush_chain(&self.table, &name);
            self.retired.insert(name);
        }
        for name in unused_sets {
            batch.delete_set(&self.table, &name);
        }
    }

    /// Adds a Service's new sets and chains, and replaces the rules that have changed.
    fn write_chains(
        &mut self,
        batch: &mut Batch,
        known: &Written,
        wanted: &ServiceRules,
    ) -> Written {
        for (name, set) in &wanted.dynamic_sets {
            if !known.has_set(name) {
                batch.add_set(&self.table, set);
            }
        }
        for name in wanted.chains.keys() {
            if known.digest(name).is_none() && !self.retired.remove(name) {
                batch.add_chain(&self.table, &Chain::new(name));
            }
        }
        let written = Written::of(wanted);
        for (name, rules) in &wanted.chains {
            let known_digest = known.digest(name);
            if known_digest == written.digest(name) {
                continue;
            }
            if known_digest.is_some() {
                batch.flush_chain(&self.table, name);
            }
            for rule in rules {
                batch.add_rule(&self.table, name, rule);
            }
        }
        written
    }

    /// Updates the elements of maps and sets whose claims have changed.
    fn elements(&self, batch: &mut Batch, before: &BTreeMap<Entry, Option<Option<Data>>>) {
        let mut gone: BTreeMap<Map, Vec<Element>> = BTreeMap::new();
        let mut come: BTreeMap<Map, Vec<Element>> = BTreeMap::new();
        for (entry, was) in before {
            let is = holder(&self.claims, entry);
            if is == was.as_ref() {
                continue;
            }
            let element = Element::new(entry.key.clone());
            if was.is_some() {
                gone.entry(entry.map).or_default().push(element.clone());
            }
            match is {
                Some(Some(data)) => {
                    let element = element.to(data.clone());
                    come.entry(entry.map).or_default().push(element);
                }
                Some(None) => come.entry(entry.map).or_default().push(element),
                None => {}
            }
        }
        for (map, elements) in gone {
            batch.delete_elements(&self.table, &map.set(self.ipv6), &elements);
        }
        for (map, elements) in come {
            batch.add_elements(&self.table, &map.set(self.ipv6), &elements);
        }
    }

    /// Adds the chains and maps that do not depend on Services.
    fn base(&self, batch: &mut Batch) {
        let table = &self.table;
        for map in Map::ALL {
            batch.add_set(table, &map.set(self.ipv6));
        }
        let (source, destination) = if self.ipv6 {
            (Field::Ip6Source, Field::Ip6Destination)
        } else {
            (Field::Ip4Source, Field::Ip4Destination)
        };
        let ip = [destination, Field::Protocol, Field::DestinationPort];
        let port = [Field::Protocol, Field::DestinationPort];
        let new = || Rule::new().has(Field::State, Field::NEW);

        batch.add_chain(table, &Chain::new(REJECT));
        // A TCP reset fails a connection at once, an ICMP error only after a retransmission.
        let reset = Rule::new().is(Field::Protocol, nftables::TCP);
        batch.add_rule(table, REJECT, &reset.step(nftables::Expression::Reset));
        batch.add_rule(table, REJECT, &Rule::new().reject());

        batch.add_chain(table, &Chain::new(SERVICES));
        if let Some(rule) = self.masquerades(destination) {
            batch.add_rule(table, SERVICES, &rule);
        }
        let by_ip = Rule::new().verdict_by(&ip, Map::ServiceIps.name());
        batch.add_rule(table, SERVICES, &by_ip);
        for rule in self.node_port_rules(&Rule::new()) {
            let rule = rule.verdict_by(&port, Map::NodePorts.name());
            batch.add_rule(table, SERVICES, &rule);
        }

        let early = priority::DSTNAT - 10;
        for (hook, name) in [(Hook::Prerouting, "prerouting"), (Hook::Output, "output")] {
            let filter = format!("filter-{name}-pre-dnat");
            batch.add_chain(table, &Chain::filter(&filter, hook, early));
            let allowed = new().verdict_by(&ip, Map::FirewallIps.name());
            batch.add_rule(table, &filter, &allowed);
            for rule in self.node_port_rules(&new()) {
                let allowed = rule.verdict_by(&port, Map::FirewallPorts.name());
                batch.add_rule(table, &filter, &allowed);
            }
            let nat = format!("nat-{name}");
            batch.add_chain(table, &Chain::nat(&nat, hook, priority::DSTNAT));
            batch.add_rule(table, &nat, &Rule::new().jump(SERVICES));
        }
        for (hook, name) in [
            (Hook::Input, "filter-input"),
            (Hook::Forward, "filter-forward"),
            (Hook::Output, "filter-output"),
        ] {
            batch.add_chain(table, &Chain::filter(name, hook, priority::FILTER));
            let no_endpoints = new().verdict_by(&ip, Map::NoEndpointIps.name());
            batch.add_rule(table, name, &no_endpoints);
            if hook == Hook::Input {
                for rule in self.node_port_rules(&new()) {
                    let rule = rule.verdict_by(&port, Map::NoEndpointPorts.name());
                    batch.add_rule(table, name, &rule);
                }
            } else {
                let unused = new().is_in(&[destination], Map::ClusterIps.name());
                batch.add_rule(table, name, &unused.goto(REJECT));
                // Without DNAT it would follow the default route. A reset would end a connection that can go on.
                let untranslated = Rule::new()
                    .has(Field::State, INVALID)
                    .is_in(&[destination], Map::ClusterIps.name());
                batch.add_rule(table, name, &untranslated.drop());
            }
        }
        let name = "nat-postrouting";
        batch.add_chain(
            table,
            &Chain::nat(name, Hook::Postrouting, priority::SRCNAT),
        );
        let marked = Rule::new().has(Field::Mark, MASQUERADE).unmark(MASQUERADE);
        batch.add_rule(table, name, &marked.masquerade());
        let itself = Rule::new()
            .has(Field::Status, Field::DNAT)
            .is_in(&[source, destination], Map::Hairpins.name());
        batch.add_rule(table, name, &itself.masquerade());
    }

    /// Masquerades traffic to cluster IPs unless it is from a pod, since the endpoint may be on another node.
    fn masquerades(&self, destination: Field) -> Option<Rule> {
        let mut rule = Rule::new().is_in(&[destination], Map::ClusterIps.name());
        if !self.settings.masquerade_all {
            let mut ours = self.ours(&self.settings.pods).peekable();
            ours.peek()?;
            for pods in ours {
                rule = rule.not_from(pods);
            }
        }
        Some(rule.mark(MASQUERADE))
    }

    /// The continuations of a rule that match the addresses with node ports, which never include loopback.
    fn node_port_rules(&self, start: &Rule) -> Vec<Rule> {
        let mut rules: Vec<Rule> = self
            .ours(&self.settings.node_ports_at)
            .map(|network| start.clone().to(network).to_this_host())
            .collect();
        if self.settings.node_ports_at.is_empty() {
            let loopback = if self.ipv6 { "::1/128" } else { "127.0.0.0/8" };
            let loopback = loopback.parse().expect("it is a network");
            rules.push(start.clone().not_to(&loopback).to_this_host());
        }
        rules
    }

    fn ours<'a>(&self, all: &'a [Prefix]) -> impl Iterator<Item = &'a Prefix> {
        let ipv6 = self.ipv6;
        all.iter().filter(move |network| network.is_ipv6() == ipv6)
    }
}

/// The data of an element: that of the first Service that claims it.
fn holder<'a>(claims: &'a Claims, entry: &Entry) -> Option<&'a Option<Data>> {
    let ((claimed, _), data) = claims.range((entry.clone(), Owner::new())..).next()?;
    (claimed == entry).then_some(data)
}

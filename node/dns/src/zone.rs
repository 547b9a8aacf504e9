//! The cluster's DNS zone: a pure lookup from name and record type to records.
//!
//! ```text
//! web.default.svc.cluster.local                A, AAAA: the Service's addresses, or those of its ready endpoints
//! db-0.db.default.svc.cluster.local            A, AAAA: one ready endpoint, also of a Service with an address, as in CoreDNS
//! _http._tcp.web.default.svc.cluster.local     SRV: a named port; A, AAAA: the addresses that have it
//! 10-244-0-7.default.pod.cluster.local         A, AAAA: that address
//! ```
//! A name without records of the requested type yields NODATA, not NXDOMAIN: clients that query AAAA first would give up.

#[cfg(test)]
mod tests;

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use hickory_server::proto::ProtoError;
use hickory_server::proto::rr::rdata::{CNAME, NS, PTR, SOA, SRV, TXT};
use hickory_server::proto::rr::{Name, RData, Record, RecordType};
use reconcile::informer::Key;

use crate::model::{Port, Service, Slice, undashed};

/// The TTL of records and of negative responses, as kubeadm configures CoreDNS.
const TTL: u32 = 30;
/// The version of the specification.
const VERSION: &str = "1.1.0";
/// The sum of the weights of a port's SRV records, as in CoreDNS.
const WEIGHT: usize = 100;
/// More SRV records do not fit into a message. A Service has one for each endpoint and port.
const SRV_MAX: usize = 4096;

/// The Services, endpoints and namespaces from which the cluster domain's records are built.
#[derive(Debug)]
pub(crate) struct Zone {
    apex: Name,
    /// The address of the DNS server itself.
    server: IpAddr,
    services: BTreeMap<Key, Arc<Service>>,
    /// By Service, then by the name of the slice.
    slices: BTreeMap<Key, BTreeMap<String, Arc<Slice>>>,
    namespaces: BTreeSet<String>,
    /// The Services of each address, for PTR queries. One stands there once for each time that it has the address.
    reverse: BTreeMap<IpAddr, Vec<Arc<Key>>>,
    /// The SOA serial, incremented on changes.
    serial: u32,
}

/// The result of a lookup.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Answer {
    /// It exists, with these records of the type, if any.
    Found {
        answers: Vec<Record>,
        /// Address records of the SRV targets.
        additionals: Vec<Record>,
    },
    /// A CNAME.
    Alias(Name),
    /// NXDOMAIN.
    Unknown,
}

/// What a name selects of its Service.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Part<'a> {
    All,
    Endpoint(&'a str),
    Port { name: &'a str, protocol: &'a str },
}

impl Part<'_> {
    fn has(self, port: &Port) -> bool {
        match self {
            Self::Port { name, protocol } => port.name == name && port.protocol == protocol,
            Self::All | Self::Endpoint(_) => true,
        }
    }
}

/// An address with its ports: that of an endpoint with this label, or else the Service's own.
type Member<'a> = (Option<&'a str>, IpAddr, &'a [Port]);

impl Answer {
    fn empty() -> Self {
        Self::records(Vec::new())
    }

    fn records(answers: Vec<Record>) -> Self {
        Self::Found {
            answers,
            additionals: Vec::new(),
        }
    }
}

impl Zone {
    /// An empty zone.
    pub(crate) fn new(apex: &str, server: IpAddr) -> Result<Self, ProtoError> {
        let mut apex = Name::from_ascii(apex)?.to_lowercase();
        apex.set_fqdn(true);
        Ok(Self {
            apex,
            server,
            services: BTreeMap::new(),
            slices: BTreeMap::new(),
            namespaces: BTreeSet::new(),
            reverse: BTreeMap::new(),
            serial: 1,
        })
    }

    /// Whether a name is in this zone.
    pub(crate) fn has(&self, name: &Name) -> bool {
        self.apex.zone_of(name)
    }

    /// The SOA record, which sets the negative caching TTL.
    pub(crate) fn authority(&self) -> Record {
        let name = |first: &str| self.below(&[first]);
        let server = self.below(&["ns", "dns"]);
        let soa = SOA::new(
            server,
            name("hostmaster"),
            self.serial,
            7200,
            1800,
            86400,
            TTL,
        );
        Record::from_rdata(self.apex.clone(), TTL, RData::SOA(soa))
    }

    /// Answers a query for a name of this zone.
    pub(crate) fn answer(&self, name: &Name, kind: RecordType) -> Answer {
        let lower = name.to_lowercase();
        let all: Vec<String> = lower
            .iter()
            .map(|label| String::from_utf8_lossy(label).into_owned())
            .collect();
        let depth = all
            .len()
            .saturating_sub(usize::from(self.apex.num_labels()));
        let labels: Vec<&str> = all[..depth].iter().map(String::as_str).collect();
        let of_service = |service: &str, namespace: &str, part: Part<'_>| {
            self.of_service(name, kind, &key(service, namespace), part)
        };
        match labels[..] {
            [] => self.apex(name, kind),
            ["dns-version"] => text(name, kind, VERSION),
            ["ns", "dns"] => Answer::records(address(name, kind, self.server)),
            ["dns" | "svc" | "pod"] => Answer::empty(),
            [namespace, "svc" | "pod"] if self.namespaces.contains(namespace) => Answer::empty(),
            [label, namespace, "pod"] if self.namespaces.contains(namespace) => undashed(label)
                .map_or(Answer::Unknown, |ip| {
                    Answer::records(address(name, kind, ip))
                }),
            [service, namespace, "svc"] => of_service(service, namespace, Part::All),
            [protocol, service, namespace, "svc"] if protocol.starts_with('_') => {
                // An empty non-terminal exists only if a name below it does.
                let protocol = protocol.trim_start_matches('_');
                let ports = self.ports(&key(service, namespace));
                if ports.iter().any(|port| port.protocol == protocol) {
                    Answer::empty()
                } else {
                    Answer::Unknown
                }
            }
            [endpoint, service, namespace, "svc"] => {
                of_service(service, namespace, Part::Endpoint(endpoint))
            }
            [port, protocol, service, namespace, "svc"] => {
                match port.strip_prefix('_').zip(protocol.strip_prefix('_')) {
                    Some((name, protocol)) if !name.is_empty() => {
                        of_service(service, namespace, Part::Port { name, protocol })
                    }
                    _ => Answer::Unknown,
                }
            }
            _ => Answer::Unknown,
        }
    }

    /// The PTR targets of an address: its Service, or else its endpoints.
    pub(crate) fn names(&self, query: &Name, address: IpAddr) -> Vec<Record> {
        let owners = BTreeSet::from_iter(self.reverse.get(&address).into_iter().flatten());
        let services = owners
            .iter()
            .filter_map(|key| Some((key, self.services.get(&***key)?)));
        let (own, others): (Vec<_>, Vec<_>) =
            services.partition(|(_, it)| it.addresses.contains(&address));
        let names: BTreeSet<Name> = match own.first() {
            Some((key, _)) => [self.service_name(key)].into(),
            None => {
                let of_service = |(key, _): &(&&Arc<Key>, _)| {
                    let here = self.endpoints(key).filter(|(_, ip)| *ip == address);
                    Vec::from_iter(here.map(|(name, _)| self.endpoint_name(name, key)))
                };
                others.iter().flat_map(of_service).collect()
            }
        };
        let record = |name| Record::from_rdata(query.clone(), TTL, RData::PTR(PTR(name)));
        names.into_iter().map(record).collect()
    }

    fn apex(&self, name: &Name, kind: RecordType) -> Answer {
        match kind {
            RecordType::SOA => Answer::records(vec![self.authority()]),
            RecordType::NS => {
                let server = self.below(&["ns", "dns"]);
                let data = RData::NS(NS(server.clone()));
                Answer::Found {
                    answers: vec![Record::from_rdata(name.clone(), TTL, data)],
                    additionals: address(&server, RecordType::ANY, self.server),
                }
            }
            _ => Answer::empty(),
        }
    }

    /// As in CoreDNS, each name of a Service has both the addresses and the ports of its part.
    fn of_service(&self, name: &Name, kind: RecordType, key: &Key, part: Part<'_>) -> Answer {
        let Some(service) = self.services.get(key) else {
            return Answer::Unknown;
        };
        if let Some(alias) = &service.alias {
            let alias = Name::from_ascii(alias).ok().filter(|_| part == Part::All);
            return alias.map_or(Answer::Unknown, |mut alias| {
                alias.set_fqdn(true);
                Answer::Alias(alias)
            });
        }
        let mut members = self.members(key, service, part);
        members.retain(|(_, _, ports)| {
            !matches!(part, Part::Port { .. }) || ports.iter().any(|it| part.has(it))
        });
        if members.is_empty() {
            return Answer::Unknown;
        }
        if kind == RecordType::SRV || (kind == RecordType::ANY && matches!(part, Part::Port { .. }))
        {
            return self.targets(name, key, &members, part);
        }
        let ips = BTreeSet::from_iter(members.iter().map(|it| it.1));
        let records = ips.into_iter().flat_map(|ip| address(name, kind, ip));
        Answer::records(records.collect())
    }

    fn members<'a>(&'a self, key: &Key, service: &'a Service, part: Part<'_>) -> Vec<Member<'a>> {
        if !service.addresses.is_empty() && !matches!(part, Part::Endpoint(_)) {
            let addresses = service.addresses.iter();
            return addresses
                .map(|ip| (None, *ip, &service.ports[..]))
                .collect();
        }
        let mut members = Vec::new();
        for slice in self.slices.get(key).into_iter().flat_map(BTreeMap::values) {
            for (label, ip) in &slice.endpoints {
                if !matches!(part, Part::Endpoint(wanted) if wanted != label) {
                    members.push((Some(label.as_str()), *ip, &slice.ports[..]));
                }
            }
        }
        members
    }

    /// SRV records, with the addresses of their targets.
    fn targets(&self, name: &Name, key: &Key, members: &[Member<'_>], part: Part<'_>) -> Answer {
        let (mut ports, mut addresses, mut count) = (BTreeSet::new(), BTreeSet::new(), 0);
        for (label, ip, own) in members {
            for port in own.iter().filter(|it| part.has(it)).take(SRV_MAX - count) {
                ports.insert((*label, port.number));
                addresses.insert((*label, *ip));
                count += 1;
            }
        }
        let target = |label: Option<&str>| match label {
            Some(label) => self.endpoint_name(label, key),
            None => self.service_name(key),
        };
        let weight = u16::try_from(WEIGHT / count.max(1)).unwrap_or(1).max(1);
        let record = |(label, port)| {
            let data = RData::SRV(SRV::new(0, weight, port, target(label)));
            Record::from_rdata(name.clone(), TTL, data)
        };
        let additional = |(label, ip)| address(&target(label), RecordType::ANY, ip);
        Answer::Found {
            answers: ports.into_iter().map(record).collect(),
            additionals: addresses.into_iter().flat_map(additional).collect(),
        }
    }

    fn ports(&self, key: &Key) -> Vec<&Port> {
        let own = self
            .services
            .get(key)
            .into_iter()
            .flat_map(|service| &service.ports);
        own.collect()
    }

    /// The ready endpoints of a Service.
    fn endpoints<'a>(&'a self, key: &Key) -> impl Iterator<Item = (&'a str, IpAddr)> + use<'a> {
        let slices = self.slices.get(key).into_iter().flat_map(BTreeMap::values);
        slices.flat_map(|slice| {
            slice
                .endpoints
                .iter()
                .map(|(name, ip)| (name.as_str(), *ip))
        })
    }

    fn service_name(&self, key: &Key) -> Name {
        self.below(&[&key.name, &key.namespace, "svc"])
    }

    fn endpoint_name(&self, label: &str, key: &Key) -> Name {
        self.below(&[label, &key.name, &key.namespace, "svc"])
    }

    /// A name in this zone. Labels come from names of objects, which are shorter than DNS allows.
    fn below(&self, labels: &[&str]) -> Name {
        let name = Name::from_labels(labels.iter().map(|label| label.as_bytes()));
        let whole = name.and_then(|name| name.append_domain(&self.apex));
        whole.unwrap_or_else(|_| self.apex.clone())
    }
}

/// Zone updates.
impl Zone {
    /// Adds, updates or removes a Service.
    pub(crate) fn set_service(&mut self, key: &Key, service: Option<Arc<Service>>) {
        let old = match service.clone() {
            Some(service) => self.services.insert(key.clone(), service),
            None => self.services.remove(key),
        };
        let [old, new] = [old, service].map(|it| it.map(|it| it.addresses.clone()));
        self.reindex(key, old.unwrap_or_default(), new.unwrap_or_default());
    }

    /// Sets or removes the EndpointSlice `name` of a Service.
    pub(crate) fn set_slice(&mut self, service: &Key, name: &str, slice: Option<Arc<Slice>>) {
        let slices = self.slices.entry(service.clone()).or_default();
        let old = match slice.clone() {
            Some(slice) => slices.insert(name.to_owned(), slice),
            None => slices.remove(name),
        };
        if slices.is_empty() {
            self.slices.remove(service);
        }
        let addresses = |slice: Arc<Slice>| slice.endpoints.iter().map(|(_, ip)| *ip).collect();
        let [old, new] = [old, slice].map(|it| it.map(addresses).unwrap_or_default());
        self.reindex(service, old, new);
    }

    /// Adds or removes a namespace.
    pub(crate) fn set_namespace(&mut self, name: &str, there: bool) {
        if there {
            self.namespaces.insert(name.to_owned());
        } else {
            self.namespaces.remove(name);
        }
    }

    /// Replaces addresses of a Service in the reverse index.
    fn reindex(&mut self, key: &Key, old: Vec<IpAddr>, new: Vec<IpAddr>) {
        self.serial = self.serial.wrapping_add(1);
        if old == new {
            return;
        }
        for address in old {
            let Entry::Occupied(mut owners) = self.reverse.entry(address) else {
                continue;
            };
            if let Some(position) = owners.get().iter().position(|it| **it == *key) {
                owners.get_mut().swap_remove(position);
            }
            if owners.get().is_empty() {
                owners.remove();
            }
        }
        let key = Arc::new(key.clone());
        for address in new {
            // Most addresses have one Service.
            let owners = self
                .reverse
                .entry(address)
                .or_insert_with(|| Vec::with_capacity(1));
            owners.push(key.clone());
        }
    }
}

/// A CNAME record.
pub(crate) fn alias(name: &Name, target: &Name) -> Record {
    Record::from_rdata(name.clone(), TTL, RData::CNAME(CNAME(target.clone())))
}

fn key(service: &str, namespace: &str) -> Key {
    Key {
        namespace: namespace.to_owned(),
        name: service.to_owned(),
    }
}

/// The A or AAAA record of an address, if that is the queried type.
fn address(name: &Name, kind: RecordType, address: IpAddr) -> Vec<Record> {
    let data = RData::from(address);
    if kind == data.record_type() || kind == RecordType::ANY {
        vec![Record::from_rdata(name.clone(), TTL, data)]
    } else {
        Vec::new()
    }
}

fn text(name: &Name, kind: RecordType, text: &str) -> Answer {
    let data = TXT::try_new(std::iter::once(text.as_bytes())).expect("it is a short text");
    let data = RData::TXT(data);
    if kind == RecordType::TXT {
        Answer::records(vec![Record::from_rdata(name.clone(), TTL, data)])
    } else {
        Answer::empty()
    }
}

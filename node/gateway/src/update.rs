//! The updates that carry a routing table to a daemon, as JSON.
//!
//! ```text
//! rules, backends, other parts     each under a number, and only while it is new or its endpoints have changed
//! layout                           the table with those numbers in place of its parts, if it is a new one
//! ```
//! So a change of one route compiles no other's regular expressions, and the daemon gets only the keys that it serves.

mod entry_point;
mod parts;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap};
use std::net::SocketAddr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::addressing::{Addressing, EntryName};
use crate::backend::{Backend, Transport};
use crate::certificate::{self, Certificate, Pem};
use crate::host::HostMap;
use crate::plain::Shared;
use crate::rule::Rule;
use crate::settings::ProxySettings;
use crate::table::{Action, HostUsers, Table};
use entry_point::{EntryPointLayout, PortLayout};
use parts::{AnyPart, Part, PartDecoder, PartEncoder, Parts, PolicyLayout};

type Id = u64;

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Update {
    /// The numbers of earlier updates no longer count.
    is_first: bool,
    rules: Vec<(Id, Shared<Rule>)>,
    certificates: Vec<(Id, Shared<Pem>)>,
    /// Whether each speaks HTTP/2, and its endpoints.
    backends: Vec<(Id, bool, Vec<SocketAddr>)>,
    /// Of the new backends that are not plain.
    #[serde(default)]
    transports: HashMap<Id, Transport>,
    #[serde(default)]
    parts: Vec<(Id, Part)>,
    layout: Option<Layout>,
}

#[derive(Serialize, Deserialize)]
struct Layout {
    /// The rule, its backends, and whether it is refused.
    actions: Vec<(Id, Vec<Option<Id>>, bool)>,
    /// These two are the shared entry point's. A daemon that knows no others so serves none of their routes.
    ports: BTreeMap<u16, PortLayout>,
    guards: BTreeMap<u16, HostMap<Vec<Id>>>,
    #[serde(default)]
    dedicated: Vec<(EntryName, EntryPointLayout)>,
    #[serde(default)]
    addressing: Addressing,
    #[serde(default)]
    hosts: HostMap<HostUsers>,
    /// By the index of their action.
    #[serde(default)]
    policies: HashMap<usize, PolicyLayout>,
    #[serde(default)]
    settings: ProxySettings,
}

/// Encodes incremental updates, and tracks what a daemon has been sent.
#[derive(Default)]
pub(crate) struct Encoder {
    table: Option<Arc<Table>>,
    rules: Numbers<Rule>,
    certificates: Numbers<Pem>,
    backends: Numbers<Backend>,
    parts: Numbers<AnyPart>,
    endpoints: HashMap<Id, Vec<SocketAddr>>,
}

/// Numbers for shared values, which it keeps alive so that their addresses stay unique.
struct Numbers<T: ?Sized> {
    current: HashMap<usize, (Id, Arc<T>)>,
    /// Those of the last table that the new one has not used yet.
    earlier: HashMap<usize, (Id, Arc<T>)>,
    next: Id,
}

/// The parts of a daemon's table.
#[derive(Default)]
pub(crate) struct Decoder {
    rules: HashMap<Id, Arc<Rule>>,
    certificates: HashMap<Id, Certificate>,
    backends: HashMap<Id, Arc<Backend>>,
    parts: Parts,
}

/// Why an update cannot be applied.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("an update refers to a part that was not sent")]
    Missing,
    #[error("an update has an invalid certificate: {0}")]
    Certificate(certificate::Error),
}

impl Encoder {
    /// The update that brings a daemon to `table` with its current endpoints.
    pub(crate) fn encode(&mut self, table: &Arc<Table>, is_first: bool) -> Update {
        if is_first {
            *self = Self::default();
        }
        let mut update = Update {
            is_first,
            ..Update::default()
        };
        let sent = self.table.replace(table.clone());
        if sent.is_none_or(|sent| !Arc::ptr_eq(&sent, table)) {
            update.layout = Some(self.lay_out(table, &mut update));
        }
        let mut sent = std::mem::take(&mut self.endpoints);
        for (id, backend) in self.backends.current.values() {
            let endpoints = backend.endpoints();
            if sent.remove(id).as_ref() != Some(&endpoints) {
                update
                    .backends
                    .push((*id, backend.is_http2, endpoints.clone()));
            }
            self.endpoints.insert(*id, endpoints);
        }
        update
    }

    fn lay_out(&mut self, table: &Table, update: &mut Update) -> Layout {
        self.rules.begin();
        self.certificates.begin();
        self.backends.begin();
        self.parts.begin();
        let mut parts = PartEncoder {
            numbers: &mut self.parts,
            new: &mut update.parts,
        };
        let mut backend = |it: &Arc<Backend>| {
            self.backends.number(it, |(id, _)| {
                update
                    .transports
                    .extend(Some((id, it.transport())).filter(|it| it.1 != Transport::default()));
            })
        };
        let mut used = Vec::new();
        let mut indices = HashMap::new();
        let mut index = |action: &Arc<Action>| {
            *indices.entry(Arc::as_ptr(action)).or_insert_with(|| {
                used.push(action.clone());
                used.len() - 1
            })
        };
        let mut certificate = |it: &Certificate| {
            let send = |new| update.certificates.push(new);
            self.certificates.number(it.pem(), send)
        };
        let mut layouts = BTreeMap::new();
        for (name, entry_point) in &table.entry_points {
            let layout =
                EntryPointLayout::new(entry_point, &mut parts, &mut index, &mut certificate);
            layouts.insert(name.clone(), layout);
        }
        let shared = layouts.remove(&EntryName::Shared).unwrap_or_default();
        let mut actions = Vec::new();
        let mut policies = HashMap::new();
        for action in used {
            let rule = self
                .rules
                .number(&action.rule, |new| update.rules.push(new));
            if let Some(policy) = &action.policy {
                policies.insert(actions.len(), parts.policy(policy, &mut backend));
            }
            let backends = action.backends.iter();
            let backends = backends.map(|it| it.as_ref().map(&mut backend));
            actions.push((rule, backends.collect(), action.is_refused));
        }
        self.parts.earlier = HashMap::new();
        self.rules.earlier = HashMap::new();
        self.certificates.earlier = HashMap::new();
        self.backends.earlier = HashMap::new();
        let any = table.entry_points.values().find(|it| !it.hosts.is_empty());
        Layout {
            actions,
            hosts: any.map(|it| it.hosts.map(Clone::clone)).unwrap_or_default(),
            ports: shared.ports,
            guards: shared.guards,
            dedicated: layouts.into_iter().collect(),
            addressing: table.addressing.clone(),
            policies,
            settings: table.settings.clone(),
        }
    }
}

impl<T: ?Sized> Default for Numbers<T> {
    fn default() -> Self {
        Self {
            current: HashMap::new(),
            earlier: HashMap::new(),
            next: 0,
        }
    }
}

impl<T: ?Sized> Numbers<T> {
    fn begin(&mut self) {
        self.earlier = std::mem::take(&mut self.current);
    }

    /// The number of a value. `send` gets one that had none.
    fn number(&mut self, value: &Arc<T>, send: impl FnOnce((Id, Shared<T>))) -> Id {
        let address = Arc::as_ptr(value).addr();
        let known = self.current.entry(address).or_insert_with(|| {
            self.earlier.remove(&address).unwrap_or_else(|| {
                self.next += 1;
                send((self.next, Shared(value.clone())));
                (self.next, value.clone())
            })
        });
        known.0
    }
}

impl Decoder {
    /// Sets the endpoints of an update, and returns its table if it has one.
    pub(crate) fn decode(&mut self, mut update: Update) -> Result<Option<Table>, Error> {
        if update.is_first {
            *self = Self::default();
        }
        self.rules
            .extend(update.rules.into_iter().map(|(id, rule)| (id, rule.0)));
        self.parts.extend(
            update
                .parts
                .into_iter()
                .map(|(id, part)| (id, part.into_any())),
        );
        for (id, pem) in update.certificates {
            let certificate = Certificate::parse(pem.0).map_err(Error::Certificate)?;
            self.certificates.insert(id, certificate);
        }
        for (id, is_http2, endpoints) in update.backends {
            let backend = self.backends.entry(id).or_insert_with(|| {
                Backend::new(is_http2, update.transports.remove(&id).unwrap_or_default())
            });
            backend.set_endpoints(endpoints);
        }
        update
            .layout
            .map(|layout| self.assemble(layout))
            .transpose()
    }

    /// Keeps only the parts that the table has.
    fn assemble(&mut self, layout: Layout) -> Result<Table, Error> {
        let known = std::mem::take(self);
        let mut parts = PartDecoder {
            known: &known.parts,
            kept: &mut self.parts,
        };
        let mut backend = |id| keep(id, &known.backends, &mut self.backends);
        let actions =
            layout
                .actions
                .into_iter()
                .enumerate()
                .map(|(index, (rule, backends, is_refused))| {
                    Ok(Arc::new(Action {
                        policy: layout
                            .policies
                            .get(&index)
                            .map(|it| parts.policy(it, &mut backend))
                            .transpose()?,
                        backends: backends
                            .into_iter()
                            .map(|it| it.map(&mut backend).transpose())
                            .collect::<Result<_, _>>()?,
                        rule: keep(rule, &known.rules, &mut self.rules)?,
                        is_refused,
                    }))
                });
        let actions: Vec<Arc<Action>> = actions.collect::<Result<_, _>>()?;
        let mut certificate = |id| keep(id, &known.certificates, &mut self.certificates);
        let mut table = Table {
            addressing: layout.addressing,
            settings: layout.settings,
            ..Table::default()
        };
        let shared = EntryPointLayout {
            ports: layout.ports,
            guards: layout.guards,
        };
        let hosts = Arc::new(layout.hosts);
        for (name, own) in layout
            .dedicated
            .into_iter()
            .chain([(EntryName::Shared, shared)])
        {
            let mut entry_point = own.assemble(&mut parts, &actions, &mut certificate)?;
            entry_point.hosts = hosts.clone();
            table.entry_points.insert(name, entry_point);
        }
        table.finish();
        Ok(table)
    }
}

fn keep<T: Clone>(id: Id, known: &HashMap<Id, T>, kept: &mut HashMap<Id, T>) -> Result<T, Error> {
    let part = known.get(&id).ok_or(Error::Missing)?;
    Ok(kept.entry(id).or_insert_with(|| part.clone()).clone())
}

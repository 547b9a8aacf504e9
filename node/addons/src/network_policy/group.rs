//! Address groups: the pods that a peer of a policy selects, and the stream that carries them to a node.
//!
//! ```text
//! {"set":["shop/9f…",[["10.244.1.2",0]]]}     all members of a group that the node needs
//! "synced"                                    the initial groups are complete
//! {"add":["shop/9f…",[["10.244.2.7",0]]]}     and "remove", "drop", "refuse"
//! "idle"                                      there is no policy; the initial state follows when there is one
//! {"policy":{"metadata":{},"spec":{}}}        a policy, which takes effect with the next "assign"
//! {"assign":["shop",{"db-0":{"uid":"u","labels":73…,"policies":["db"]},"db-1":null}]}
//! ```

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use bytes::Bytes;
use k8s_openapi::api::networking::v1::NetworkPolicy;
use serde::{Deserialize, Serialize};

use super::assignment::Reassigned;
use super::budget::Limit;
use super::model::{NamedPort, Peer, Policy, Port, Selection};

/// A pod's address, and the number of its named port or else 0.
pub(super) type Member = (IpAddr, u16);

/// What defines a group, apart from the namespace of its policies.
#[derive(Clone)]
pub(super) struct GroupSpec {
    pub(super) selection: Arc<Selection>,
    /// Only pods with a port of this protocol and name.
    pub(super) port: Option<(u8, String)>,
}

impl GroupSpec {
    /// The groups of a policy, with repetitions. A rule has one for each peer and named port, which can be millions.
    pub(super) fn of_policy(policy: &Policy) -> impl Iterator<Item = Self> {
        let rules = policy.ingress.iter().chain(&policy.egress).flatten();
        let addresses =
            rules
                .flat_map(|it| it.peers.iter().flatten())
                .filter_map(|peer| match peer {
                    Peer::Pods(selection) => Some(Self {
                        selection: selection.clone(),
                        port: None,
                    }),
                    Peer::Block { .. } => None,
                });
        let ports = policy.egress.iter().flatten().flat_map(|rule| {
            let ports = rule
                .ports
                .iter()
                .flatten()
                .filter_map(move |port| match port {
                    Port::Named(protocol, name) => {
                        Some(Self::of_port(rule.peers.as_ref(), *protocol, name))
                    }
                    Port::Range(..) => None,
                });
            ports.flatten()
        });
        addresses.chain(ports)
    }

    /// The groups that resolve a named port of an egress rule. An address block may contain any pod.
    pub(super) fn of_port<'a>(
        peers: Option<impl IntoIterator<Item = &'a Peer>>,
        protocol: u8,
        name: &str,
    ) -> impl Iterator<Item = Self> {
        let any = peers.is_none().then(Selection::all_pods);
        let selections = peers.into_iter().flatten().map(|peer| match peer {
            Peer::Pods(selection) => selection.clone(),
            Peer::Block { .. } => Selection::all_pods(),
        });
        selections.chain(any).map(move |selection| Self {
            selection,
            port: Some((protocol, name.to_owned())),
        })
    }

    /// Servers and nodes derive it separately, so it must not change between releases.
    pub(super) fn id(&self, namespace: &str) -> String {
        let digest = self.selection.digest;
        match &self.port {
            None => format!("{namespace}/{digest:032x}"),
            Some((protocol, name)) => format!("{namespace}/{digest:032x}/{protocol}/{name}"),
        }
    }

    /// What a selected pod adds to the group.
    pub(super) fn members(&self, ips: &[IpAddr], ports: &[NamedPort]) -> Vec<Member> {
        let numbers: BTreeSet<u16> = match &self.port {
            None => [0].into(),
            Some((protocol, name)) => ports
                .iter()
                .filter(|it| it.0 == *name && it.1 == *protocol)
                .map(|it| it.2)
                .collect(),
        };
        ips.iter()
            .flat_map(|ip| numbers.iter().map(|port| (*ip, *port)))
            .collect()
    }
}

/// Members are counted, since the status of two pods can have the same address for a while.
#[derive(Default)]
pub(super) struct Counted(pub(super) BTreeMap<Member, u32>);

impl Counted {
    /// Returns whether the member is new.
    pub(super) fn add(&mut self, member: Member) -> bool {
        let count = self.0.entry(member).or_default();
        *count += 1;
        *count == 1
    }

    /// Returns whether the member has left.
    pub(super) fn remove(&mut self, member: Member) -> bool {
        let Entry::Occupied(mut count) = self.0.entry(member) else {
            return false;
        };
        *count.get_mut() -= 1;
        (*count.get() == 0).then(|| count.remove()).is_some()
    }
}

/// One line of a node's stream. The strings are IDs of groups, unless noted.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Message {
    Set(String, Vec<Member>),
    Add(String, Vec<Member>),
    Remove(String, Vec<Member>),
    /// The node no longer needs the group.
    Drop(String),
    /// The group exceeds a limit of its namespace.
    Refuse(String, Limit),
    Synced,
    Idle,
    /// Servers send it as [`Policy::line`].
    Policy(Box<NetworkPolicy>),
    /// A namespace, and its pods on the node whose policies have changed.
    Assign(String, Reassigned),
}

impl Message {
    pub(super) fn encode(&self) -> Bytes {
        let mut line = serde_json::to_vec(self).expect("all keys are strings");
        line.push(b'\n');
        line.into()
    }
}

/// The groups that a node has received.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Groups(pub(super) BTreeMap<String, Result<Arc<BTreeSet<Member>>, Limit>>);

impl Groups {
    pub(super) fn apply(&mut self, message: Message) {
        match message {
            Message::Set(id, members) => {
                _ = self
                    .0
                    .insert(id, Ok(Arc::new(members.into_iter().collect())))
            }
            Message::Refuse(id, limit) => _ = self.0.insert(id, Err(limit)),
            Message::Drop(id) => _ = self.0.remove(&id),
            Message::Add(id, added) => {
                if let Some(Ok(members)) = self.0.get_mut(&id) {
                    Arc::make_mut(members).extend(added);
                }
            }
            Message::Remove(id, removed) => {
                if let Some(Ok(members)) = self.0.get_mut(&id) {
                    for member in &removed {
                        Arc::make_mut(members).remove(member);
                    }
                }
            }
            Message::Synced | Message::Idle | Message::Policy(_) | Message::Assign(..) => {}
        }
    }
}

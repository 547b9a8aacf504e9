//! The plan of one machine: the addresses that it may hold, and how fit it is for each.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ring::hmac;
use serde::{Deserialize, Serialize};

/// The claims by address.
pub type Plan = BTreeMap<IpAddr, Claim>;

/// A machine's candidacy for one address.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    /// What would serve the address.
    pub purpose: Purpose,
    /// How well it would be served.
    pub fitness: Fitness,
    /// Only machines with the same key take part in the same election.
    pub key: Key,
    /// The address admits nothing else but ICMP.
    pub ports: BTreeSet<Port>,
    /// The CIDRs of the clients that are admitted. All are if it is empty.
    pub source_ranges: Vec<String>,
    /// The ports of the Services that share a gateway's address. They admit any client, and reach no socket.
    #[serde(default)]
    pub guest_ports: BTreeSet<Port>,
}

/// What serves an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Purpose {
    /// A socket of this process.
    Api,
    /// Sockets of a daemon, which outlives this process.
    Gateway,
    /// DNAT rules, which outlive this process.
    Service,
}

/// How well a machine would serve an address. A holder yields only to a fitter machine. The numbers are sent in
/// heartbeats, and leave room for further ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Fitness {
    /// It would reject every connection.
    Unable = 10,
    /// It is shutting down.
    Stopping = 20,
    /// It serves an outdated state, or only some ports. That often passes, so others wait before they take over.
    Impaired = 30,
    /// Its node is unschedulable.
    Cordoned = 40,
    /// It would serve everything.
    Ready = 50,
}

/// A port that an address admits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Port {
    /// The IP protocol number.
    pub protocol: u8,
    /// The port number.
    pub number: u16,
}

/// A key that authenticates heartbeats.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Key(Vec<u8>);

impl Key {
    /// The key for one use of a secret. It reveals nothing about those for other uses.
    #[must_use]
    pub fn derive(secret: &[u8], usage: &str) -> Self {
        let secret = hmac::Key::new(hmac::HMAC_SHA256, secret);
        Self(hmac::sign(&secret, usage.as_bytes()).as_ref().to_vec())
    }

    pub(crate) fn hmac(&self) -> hmac::Key {
        hmac::Key::new(hmac::HMAC_SHA256, &self.0)
    }
}

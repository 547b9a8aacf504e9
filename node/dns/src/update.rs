//! The updates that carry the state of the cluster and the host to a DNS server. A daemon gets them as JSON.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use crate::config;
use crate::model::{Service, Slice};

/// A server keeps what it has for each field that is `None`.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Update {
    /// With it, the changes make a new zone.
    pub(crate) settings: Option<Settings>,
    pub(crate) changes: Vec<ZoneChange>,
    pub(crate) config: Option<config::Data>,
    /// The name servers of the host.
    pub(crate) resolvers: Option<Vec<SocketAddr>>,
    /// The addresses of the nodes.
    pub(crate) nodes: Option<BTreeSet<IpAddr>>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Settings {
    pub(crate) zone: String,
    pub(crate) cluster_ip: IpAddr,
    /// The networks of clients; `None` for all.
    pub(crate) pods: Option<Vec<IpNet>>,
}

/// The new state of an object.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum ZoneChange {
    Service {
        namespace: String,
        name: String,
        service: Option<Service>,
    },
    Slice {
        namespace: String,
        name: String,
        service: String,
        slice: Option<Slice>,
    },
    Namespace {
        name: String,
        exists: bool,
    },
}

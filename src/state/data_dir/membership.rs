//! A server's cluster membership, recorded in the data directory: where its store listens, and its Raft peer address.
//!
//! A cluster starts with one server, whose store is reachable on loopback only. The server gets a peer address when a
//! second one joins. Removing the record from a directory with a single-member store makes the server stand alone again.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::{fs, io};

use anyhow::Context;
use serde::{Deserialize, Serialize};

/// The record's name in the data directory.
pub(crate) const NAME: &str = "pintle.server";
/// The default of `--store-port`.
pub(crate) const DEFAULT_STORE_PORT: u16 = 2379;

/// The content of the record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Membership {
    /// The store's client port at the last start.
    pub(crate) store_port: u16,
    /// `None` while this is the cluster's only server and no other has joined.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) peer: Option<Peer>,
}

/// This server as a member of a store with several.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Peer {
    /// The member's name.
    pub(crate) name: String,
    /// Where the other members reach it.
    pub(crate) address: SocketAddr,
    /// The member's ID, once it is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) id: Option<u64>,
    /// The store URLs of the other servers, as last seen.
    #[serde(default)]
    pub(crate) others: Vec<String>,
    /// For a server that joined: the store's `--initial-cluster` at that time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) initial_cluster: Option<String>,
    /// Whether the address was another server's, and the member list may still say so.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_contested: bool,
}

impl Peer {
    /// The URL of the peer address.
    pub(crate) fn url(&self) -> String {
        format!("https://{}", self.address)
    }
}

/// The address in a store URL.
pub(crate) fn ip_of(url: &str) -> Option<IpAddr> {
    let address: SocketAddr = url.strip_prefix("https://")?.parse().ok()?;
    Some(address.ip())
}

impl Membership {
    /// Reads the record. A data directory without one has the defaults of a single server.
    pub(crate) fn read(data_dir: &Path) -> anyhow::Result<Self> {
        let path = data_dir.join(NAME);
        let failed = || format!("failed to read {}", path.display());
        match fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Self {
                store_port: DEFAULT_STORE_PORT,
                peer: None,
            }),
            bytes => serde_json::from_slice(&bytes.with_context(failed)?).with_context(failed),
        }
    }

    /// Edits the record, and writes it if it has changed.
    pub(crate) fn update(data_dir: &Path, edit: impl FnOnce(&mut Self)) -> anyhow::Result<()> {
        let recorded = Self::read(data_dir)?;
        let mut edited = recorded.clone();
        edit(&mut edited);
        if edited == recorded {
            return Ok(());
        }
        let path = data_dir.join(NAME);
        osutil::fs::write_private(&path, &serde_json::to_vec(&edited)?)
            .with_context(|| format!("failed to write {}", path.display()))
    }
}

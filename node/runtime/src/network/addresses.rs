//! IP address management (IPAM) for pods. Allocations are kept in a file, so that they survive a restart of the runtime.
//!
//! The file is replaced atomically but without fsync: a power loss that loses it also ends the pods.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use nftables::Prefix;
use osutil::fs::Durability;
use serde::{Deserialize, Serialize};

use super::range::next;
use super::{Error, Port};

/// The pod IP allocator and its state file.
#[derive(Debug)]
pub(crate) struct Addresses {
    path: PathBuf,
    table: Table,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Table {
    /// By sandbox ID.
    pods: BTreeMap<String, Allocation>,
    /// The last allocated address of each family.
    last: Vec<IpAddr>,
}

/// A pod's IPs and host ports.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Allocation {
    pub(crate) addresses: Vec<IpAddr>,
    /// The prefix length of each address. Releases up to 0.1.2 recorded none.
    #[serde(default)]
    pub(crate) lengths: Vec<u8>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) ports: Vec<Port>,
}

impl Addresses {
    /// Loads the persisted allocations, if any.
    pub(crate) fn open(directory: &Path) -> Result<Self, Error> {
        fs::create_dir_all(directory).map_err(Error::io("create", directory))?;
        let path = directory.join("addresses.json");
        let table = match fs::read(&path) {
            Ok(bytes) => serde_json::from_slice(&bytes).unwrap_or_else(|error| {
                tracing::warn!(path = %path.display(), %error, "failed to parse pod IP allocations, discarding them");
                Table::default()
            }),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Table::default(),
            Err(error) => return Err(Error::io("read", &path)(error)),
        };
        Ok(Self { path, table })
    }

    pub(crate) fn has_been_used(&self) -> bool {
        !self.table.last.is_empty()
    }

    /// Allocates an address from each CIDR, or returns the pod's existing ones.
    pub(crate) fn allocate(
        &mut self,
        id: &str,
        ranges: &[Prefix],
        ports: &[Port],
    ) -> Result<Allocation, Error> {
        let mut table = self.table.clone();
        let old = table.pods.remove(id).unwrap_or_default();
        let mut allocation = Allocation {
            addresses: Vec::new(),
            lengths: ranges.iter().map(Prefix::length).collect(),
            ports: ports.to_vec(),
        };
        for range in ranges {
            let known = old.addresses.iter().copied().find(|a| range.contains(*a));
            let taken = |address| {
                table
                    .pods
                    .values()
                    .any(|pod| pod.addresses.contains(&address))
            };
            let last = table
                .last
                .iter()
                .copied()
                .find(|last| range.contains(*last));
            let address = known
                .or_else(|| next(range, last, taken))
                .ok_or_else(|| Error::Full(range.to_string()))?;
            allocation.addresses.push(address);
        }
        table.last.clone_from(&allocation.addresses);
        table.pods.insert(id.to_owned(), allocation.clone());
        self.replace(table)?;
        Ok(allocation)
    }

    /// Releases a pod's allocation.
    pub(crate) fn release(&mut self, id: &str) -> Result<Option<Allocation>, Error> {
        let mut table = self.table.clone();
        let allocation = table.pods.remove(id);
        self.replace(table)?;
        Ok(allocation)
    }

    /// All allocations.
    pub(crate) fn pods(&self) -> &BTreeMap<String, Allocation> {
        &self.table.pods
    }

    fn replace(&mut self, table: Table) -> Result<(), Error> {
        if table == self.table {
            return Ok(());
        }
        let bytes = serde_json::to_vec(&table).expect("a table is plain data");
        osutil::fs::replace(&self.path, &bytes, 0o644, Durability::Cached)
            .map_err(Error::io("write", &self.path))?;
        self.table = table;
        Ok(())
    }
}

//! The other nodes' addresses for the host's firewall, while no route of Pintle's names them.
//!
//! The firewall's exceptions outlive the process, so the addresses do too. Otherwise a restart would shut the other
//! nodes out until the API server has listed them.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use tokio::sync::watch;

/// A file in the node's state directory, with one address per line.
const FILE: &str = "other-nodes";

#[derive(Clone, Debug)]
pub(super) struct OtherNodes {
    file: PathBuf,
    addresses: watch::Sender<BTreeSet<IpAddr>>,
}

impl OtherNodes {
    /// Starts with the addresses that the last process knew. There are none after a boot or `pintle down`.
    pub(super) fn read(state_dir: &Path) -> Self {
        let file = state_dir.join(FILE);
        let text = std::fs::read_to_string(&file).unwrap_or_default();
        let known = text.lines().filter_map(|line| line.parse().ok());
        let addresses = watch::Sender::new(known.collect());
        Self { file, addresses }
    }

    pub(super) fn subscribe(&self) -> watch::Receiver<BTreeSet<IpAddr>> {
        self.addresses.subscribe()
    }

    pub(super) fn set(&self, addresses: BTreeSet<IpAddr>) {
        if *self.addresses.borrow() == addresses {
            return;
        }
        let lines: Vec<String> = addresses.iter().map(IpAddr::to_string).collect();
        if let Err(error) = osutil::fs::write_private(&self.file, lines.join("\n").as_bytes()) {
            let file = self.file.display();
            tracing::warn!(%file, %error, "failed to record the other nodes' addresses");
            // An outdated record would let a removed node in again at the next start.
            let _ = std::fs::remove_file(&self.file);
        }
        self.addresses.send_replace(addresses);
    }
}

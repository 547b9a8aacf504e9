//! A running server's part when another one joins.

use std::time::Duration;

use kube::Client;

use super::store_url;
use crate::running::up_flags::UpFlags;
use crate::running::up_flags::shared_flags::SharedFlags;
use crate::state::data_dir::cluster_files::ClusterFiles;
use crate::state::data_dir::membership::{Membership, Peer};
use crate::state::key_digests::KeyDigests;

const RETRY_INTERVAL: Duration = Duration::from_secs(5);

impl UpFlags {
    /// Responds to joining servers. Completes when the cluster's only server has recorded a peer address, and has to
    /// restart to listen on it.
    pub(super) async fn admit_servers(&self, admin: Client, peer: Option<&Peer>) {
        if peer.is_some() {
            let flags = SharedFlags::of(&self.server, &self.data_dir);
            let keys = ClusterFiles::read(&self.data_dir)
                .ok()
                .map(|it| KeyDigests::of(&it));
            return store_url::respond(&admin, &self.store_url(peer), &flags, keys).await;
        }
        loop {
            store_url::requested(&admin).await;
            match self.record_peer() {
                Ok(address) => {
                    return tracing::warn!(%address, "a second server is joining, restarting to open the store's ports");
                }
                Err(error) => tracing::error!(
                    error = format!("{error:#}"),
                    "failed to admit a second server"
                ),
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    fn record_peer(&self) -> anyhow::Result<std::net::SocketAddr> {
        let peer = self.new_peer(self.listens_at(None).is_loopback())?;
        let address = peer.address;
        // A port that is taken would make every later start fail.
        crate::host::machine::check_port("--peer-port", address)?;
        if !address.ip().is_loopback() {
            crate::host::machine::check_port(
                "--store-port",
                (address.ip(), self.server.store_port).into(),
            )?;
        }
        Membership::update(&self.data_dir, |membership| membership.peer = Some(peer))?;
        Ok(address)
    }
}

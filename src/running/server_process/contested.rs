//! Starts a server that has got the address of another one, as when DHCP swaps them.
//!
//! A member whose address has changed dials the others, and they use its connections when they fail to dial it. At a
//! contested address their dialling succeeds and reaches the wrong member, so without a majority of unchanged servers
//! there would be no quorum to correct the member list. The member therefore runs without its peer port until the list is
//! correct, and the process then restarts.

use tokio::sync::watch;

use super::store::Store;
use crate::operations::members::register;
use crate::running::restart::Exit;
use crate::running::up_flags::UpFlags;
use crate::state::data_dir::lifecycle;
use crate::state::data_dir::membership::{Membership, Peer};

impl UpFlags {
    /// Runs the store until the cluster lists this server under its address, or until `interrupted` completes.
    pub(super) async fn take_over_address(
        &self,
        peer: &Peer,
        interrupted: impl Future<Output = Exit>,
    ) -> anyhow::Result<Exit> {
        tracing::warn!(address = %peer.address, "this server has the former address of another one, updating the member list");
        let mut flags = self.store_flags(Some(peer));
        flags.retain(|flag| !flag.starts_with("--listen-peer-urls="));
        flags.push("--listen-peer-urls=https://127.0.0.1:0".to_owned());
        let (stop, stopped) = watch::channel(false);
        let Store { mut serving, .. } = Store::start(&self.server.roles.etcd(flags), stopped)?;
        let registered = async {
            register::at_any_other(&self.data_dir, peer).await;
            Membership::update(&self.data_dir, |membership| {
                if let Some(peer) = &mut membership.peer {
                    peer.is_contested = false;
                }
            })
        };
        let exit = tokio::select! {
            ended = &mut serving => return Err(ended.err().unwrap_or_else(|| lifecycle::record_removal(&self.data_dir))),
            registered = registered => registered.map(|()| Exit::Restart),
            exit = interrupted => Ok(exit),
        };
        let _ = stop.send(true);
        serving.await.and(exit)
    }
}

//! Checks of new values of `--api-address` and `--address-pool`, before a start changes anything.
//!
//! Values that the cluster already has are not checked: a conflict on the link must not keep a server from booting.

use std::net::IpAddr;

use addons::address_settings::{CONFIG_MAPS, NAME, Settings};
use anyhow::{Context as _, bail, ensure};
use floating::host::Link;
use floating::pool::Pool;
use floating::probe;
use kube::Client;
use reconcile::call;

use super::UpFlags;
use crate::host::container;
use crate::running::node_bootstrap::discovery::when_authorized;
use crate::state::data_dir::membership::Membership;
use crate::state::settings::addons::Addon;
use crate::state::settings::floating::FloatingRecord;

impl UpFlags {
    /// The floating addresses that this server runs with.
    pub(crate) fn floating(&self) -> Settings {
        FloatingRecord::read(&self.data_dir).with(&self.server.floating)
    }

    /// Records the cluster's settings for a joining server, whose flags must agree with them.
    pub(crate) async fn adopt_floating(&self, client: &Client) -> anyhow::Result<()> {
        let find = || async {
            let found = call::find(client, CONFIG_MAPS, NAME).await;
            found.map(Option::unwrap_or_default)
        };
        let found = when_authorized(find)
            .await
            .context("failed to get the floating addresses")?;
        let cluster =
            Settings::decode(&serde_json::from_value(found["data"].clone()).unwrap_or_default())?;
        let wanted = self.server.floating.over(cluster.clone());
        ensure!(
            cluster.api == wanted.api,
            "--api-address differs from the cluster's {:?}: join without it",
            cluster.api
        );
        ensure!(
            cluster.pool == wanted.pool,
            "--address-pool differs from the cluster's [{}]: join without it",
            cluster.pool
        );
        let mut record = FloatingRecord::default();
        record.adopt(cluster);
        record.write(&self.data_dir)
    }

    /// Checks the addresses that the flags add to the cluster.
    pub(crate) fn check_floating(&self) -> anyhow::Result<()> {
        let known = FloatingRecord::read(&self.data_dir).cluster;
        let mut new = self.floating();
        new.api.retain(|it| !known.api.contains(it));
        if new.pool == known.pool {
            new.pool = Pool::default();
        }
        if new.is_empty() {
            return Ok(());
        }
        ensure!(
            !container::is_rootless(),
            "a rootless cluster cannot have floating addresses"
        );
        let peer = Membership::read(&self.data_dir)?.peer;
        let has_peers = peer.is_some_and(|it| !it.others.is_empty());
        let links = probe::links().context("failed to list this machine's links")?;
        self.check_pool(&new.pool, &links)?;
        self.check_api_addresses(&new.api, &links, has_peers)
    }

    fn check_pool(&self, pool: &Pool, links: &[Link]) -> anyhow::Result<()> {
        ensure!(
            pool.is_empty()
                || self
                    .server
                    .addons
                    .will_enable(Addon::LoadBalancer, &self.data_dir),
            "--address-pool needs the add-on load-balancer, which is disabled"
        );
        for range in pool.ranges() {
            ensure!(
                links
                    .iter()
                    .any(|it| it.spans(*range.start()) && it.spans(*range.end())),
                "--address-pool: the range from {} to {} is on none of this machine's links: {}",
                range.start(),
                range.end(),
                Link::list(links)
            );
        }
        Ok(())
    }

    fn check_api_addresses(
        &self,
        addresses: &[IpAddr],
        links: &[Link],
        has_peers: bool,
    ) -> anyhow::Result<()> {
        for address in addresses {
            ensure!(
                self.server
                    .bind_address
                    .is_none_or(|it| it.is_unspecified()),
                "--api-address needs the API server to listen on all addresses: omit --bind-address"
            );
            ensure!(
                links.iter().any(|it| it.admits(*address)),
                "--api-address {address} is no host address on this machine's links: {}",
                Link::list(links)
            );
        }
        let occupants = probe::occupants(addresses)
            .context("failed to probe --api-address, which requires root")?;
        for (address, occupant) in occupants {
            // Another server may have got the same flag first.
            if !(has_peers && occupant.is_floating) {
                bail!(
                    "--api-address {address} is in use: the machine {} answers for it",
                    occupant.mac
                );
            }
        }
        Ok(())
    }
}

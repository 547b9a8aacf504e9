//! A server's network settings and addresses, which depend on its server flags, its node flags and its records.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use anyhow::ensure;

use super::UpFlags;
use crate::host::ip_family::{Family, HasFamily as _, PerFamily};
use crate::host::{container, machine};
use crate::running::local_node::node_config::NodeConfig;
use crate::running::node_bootstrap::shared_settings::OwnUrls;
use crate::running::restart;
use crate::state::data_dir::membership::Peer;
use crate::state::settings::addons::Addon;
use crate::state::settings::network::NetworkSettings;
use crate::state::settings::network::flags::Host;

impl UpFlags {
    /// The settings that the flags and the data directory result in. Nothing is written.
    pub(crate) fn network(&self) -> anyhow::Result<NetworkSettings> {
        // The configuration of CNI plugins may rely on the default.
        let has_plugin = self.server.addons.replaced().has(Addon::PodNetwork);
        let routes = match !self.server.no_node && !has_plugin && self.node.has_own_bridge() {
            true => machine::routes(),
            false => Vec::new(),
        };
        let host = Host {
            families: self.node.addresses.families(),
            routes: &routes,
            is_restart: restart::is_restart(),
        };
        self.server.network.choose(&self.data_dir, &host)
    }

    /// Checks that this server can run with `chosen`. `previous` is what it has run with.
    pub(crate) fn check_network(
        &self,
        chosen: NetworkSettings,
        previous: Option<NetworkSettings>,
    ) -> anyhow::Result<()> {
        let (families, is_encrypted) = (chosen.families(), chosen.wireguard.is_enabled);
        ensure!(
            !is_encrypted || !self.server.addons.replaced().has(Addon::PodNetwork),
            "WireGuard encrypts only the built-in pod network: omit --disable pod-network, or pass --wireguard=false"
        );
        if container::is_rootless() {
            ensure!(!is_encrypted, "a rootless cluster cannot use --wireguard");
            ensure!(
                families.get(Family::V6).is_none(),
                "a rootless cluster cannot use IPv6"
            );
        }
        ensure!(
            self.server
                .advertise_address
                .is_none_or(|it| it.family() == families.primary),
            "--advertise-address must be of the cluster's primary IP family, {}",
            families.primary
        );
        match self.server.no_node {
            true => Ok(()),
            false => self.node.check_network(chosen, previous),
        }
    }

    /// The recorded families.
    pub(crate) fn families(&self) -> PerFamily<Family> {
        // A start fails earlier if the records cannot be read.
        NetworkSettings::read(&self.data_dir)
            .unwrap_or_default()
            .families()
    }

    /// The addresses that the flags give the API server apart from the node's.
    pub(crate) fn public_addresses(&self) -> Vec<IpAddr> {
        let mut addresses = self.node.addresses.external();
        addresses.extend(self.server.advertise_address);
        addresses
    }

    /// Where the API server listens; `::` includes IPv4.
    pub(crate) fn listens_at(&self, peer: Option<&Peer>) -> IpAddr {
        let server = &self.server;
        let public = [self.public_addresses(), self.floating().api].concat();
        let is_alone = public.is_empty() && peer.is_none_or(|peer| peer.address.ip().is_loopback());
        let needs_ipv6 =
            self.families().get(Family::V6).is_some() || public.iter().any(IpAddr::is_ipv6);
        match server.bind_address {
            // Requests would get past the webhooks and policies that protect the cluster.
            _ if server.safe_mode => Ipv4Addr::LOCALHOST.into(),
            None if server.no_node && is_alone => Ipv4Addr::LOCALHOST.into(),
            Some(address) if address != Ipv4Addr::UNSPECIFIED => address,
            _ if needs_ipv6 && machine::ipv6::is_enabled() => Ipv6Addr::UNSPECIFIED.into(),
            _ => Ipv4Addr::UNSPECIFIED.into(),
        }
    }

    /// This server's address in the Endpoints of the Service `kubernetes`, unless the API server is left to find one.
    pub(crate) fn advertised(
        &self,
        node: Option<&NodeConfig>,
        peer: Option<&Peer>,
    ) -> Option<IpAddr> {
        let of_role = self
            .server
            .roles
            .api_server_list("advertise-address")
            .parse::<IpAddr>()
            .ok();
        let of_peer = peer
            .map(|it| it.address.ip())
            .filter(|it| !it.is_loopback());
        let known = of_role
            .or(self.server.advertise_address)
            .or(node.map(|it| it.address))
            .or(of_peer);
        known.or_else(|| {
            match self.listens_at(peer) {
                bound if bound.is_unspecified() => {
                    self.node.addresses.of(self.families().primary).ok()
                }
                bound => Some(bound),
            }
            .filter(|it| !it.is_loopback())
        })
    }

    /// The URLs at which nodes may reach this server.
    pub(crate) fn own_urls(&self, node: Option<&NodeConfig>, peer: Option<&Peer>) -> OwnUrls {
        let url = |ip: IpAddr| format!("https://{}", SocketAddr::new(ip, self.server.api_port));
        let advertised = self.advertised(node, peer).map(url);
        let external = self.node.addresses.external().into_iter();
        OwnUrls {
            external: external.filter(|_| advertised.is_some()).map(url).collect(),
            advertised: advertised.unwrap_or_default(),
        }
    }
}

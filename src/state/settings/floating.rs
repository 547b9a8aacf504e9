//! The flags for floating addresses, and a server's record of them.
//!
//! The settings belong to the cluster. A flag changes them only at the start at which its value is new, so a server
//! that reboots with an outdated flag does not undo a change.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use addons::address_settings::{Settings, parse_api};
use anyhow::ensure;
use floating::pool::Pool;
use serde::{Deserialize, Serialize};

use super::record;

/// It exists only if floating addresses have been in use. Earlier releases ignore it.
const FILE: &str = "pki/floating-addresses";

/// The value of `--api-address`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ApiAddresses(pub(crate) Vec<IpAddr>);

/// The flags that change the cluster's floating addresses.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, clap::Args)]
#[serde(rename_all = "camelCase")]
pub(crate) struct FloatingFlags {
    /// Floating address of the API, or one per IP family: a free address on the servers' link, which a healthy server
    /// holds; `none` removes it [default: as the cluster has it]
    #[arg(long, value_name = "IP", value_parser = parse_api_flag)]
    pub(crate) api_address: Option<ApiAddresses>,
    /// Free addresses on the nodes' link for LoadBalancer Services and Gateways: comma-separated ranges (FIRST-LAST),
    /// CIDRs and addresses; `none` removes the pool [default: as the cluster has it]
    #[arg(long, value_name = "RANGES", value_parser = parse_pool_flag)]
    pub(crate) address_pool: Option<Pool>,
}

/// What a server remembers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct FloatingRecord {
    /// The cluster's settings as last seen.
    pub(crate) cluster: Settings,
    /// The flags of the last start that has reached the cluster.
    pub(crate) flags: FloatingFlags,
    /// The API's addresses that are known to lead to this cluster. Those of a restored copy may lead to the original,
    /// which accepts the copy's credentials.
    pub(crate) confirmed: BTreeSet<IpAddr>,
}

impl FloatingFlags {
    /// The settings with the given flags applied.
    pub(crate) fn over(&self, mut settings: Settings) -> Settings {
        if let Some(ApiAddresses(addresses)) = &self.api_address {
            settings.api.clone_from(addresses);
        }
        if let Some(pool) = &self.address_pool {
            settings.pool.clone_from(pool);
        }
        settings
    }

    /// The flags whose values differ from those of an earlier start.
    pub(crate) fn new_since(&self, earlier: &Self) -> Self {
        Self {
            api_address: self
                .api_address
                .clone()
                .filter(|_| self.api_address != earlier.api_address),
            address_pool: self
                .address_pool
                .clone()
                .filter(|_| self.address_pool != earlier.address_pool),
        }
    }
}

impl FloatingRecord {
    /// The store has the settings, so a damaged record counts as none.
    pub(crate) fn read(data_dir: &Path) -> Self {
        record::read(&data_dir.join(FILE), |text| Ok(serde_json::from_str(text)?))
            .unwrap_or_default()
    }

    /// Writes it unless it is unchanged.
    pub(crate) fn write(&self, data_dir: &Path) -> anyhow::Result<()> {
        if *self == Self::read(data_dir) {
            return Ok(());
        }
        record::write(&data_dir.join(FILE), &serde_json::to_string(self)?)
    }

    /// The settings that a start with these flags leads to.
    pub(crate) fn with(&self, flags: &FloatingFlags) -> Settings {
        flags.new_since(&self.flags).over(self.cluster.clone())
    }

    /// Takes in settings whose new addresses are meant for this cluster.
    pub(crate) fn adopt(&mut self, settings: Settings) {
        self.confirmed.extend(
            settings
                .api
                .iter()
                .filter(|it| !self.cluster.api.contains(it)),
        );
        self.cluster = settings;
    }

    /// Takes in flags that have passed their checks, so that tokens and kubeconfigs have them from the start.
    pub(crate) fn anticipate(data_dir: &Path, flags: &FloatingFlags) {
        let mut record = Self::read(data_dir);
        record.adopt(record.with(flags));
        // The running server writes it again, and reports a failure.
        let _ = record.write(data_dir);
    }

    /// The URLs to hand out to clients, with the port of the server's own URL.
    pub(crate) fn urls(&self, own_url: &str) -> Vec<String> {
        let port = url::Url::parse(own_url)
            .ok()
            .and_then(|it| it.port_or_known_default());
        let usable = self
            .cluster
            .api
            .iter()
            .filter(|it| self.confirmed.contains(it));
        usable
            .filter_map(|ip| Some(format!("https://{}", SocketAddr::new(*ip, port?))))
            .collect()
    }
}

fn parse_api_flag(text: &str) -> anyhow::Result<ApiAddresses> {
    Ok(ApiAddresses(parse_api(list_in(text)?)?))
}

fn parse_pool_flag(text: &str) -> anyhow::Result<Pool> {
    Ok(list_in(text)?.parse()?)
}

/// An empty value is more likely an unset shell variable than an order.
fn list_in(flag: &str) -> anyhow::Result<&str> {
    ensure!(
        !flag.trim().is_empty(),
        "expected addresses, or `none` to remove them"
    );
    Ok(if flag == "none" { "" } else { flag })
}

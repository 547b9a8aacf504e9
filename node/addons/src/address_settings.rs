//! The settings of floating addresses, and the objects in which machines exchange them and their reports.
//!
//! The ConfigMap [`NAME`] is the source of truth. The servers copy what nodes need to an annotation of the add-ons'
//! ConfigMap, which every node watches anyway.

use std::collections::BTreeMap;
use std::net::IpAddr;

use floating::plan::Key;
use floating::pool::{InvalidPool, Pool};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::{Api, Client};
use parking_lot::Mutex;
use reconcile::informer;
use serde::{Deserialize, Serialize};

use crate::informer::{Changes, Informer};
use crate::switches;

/// The name of the ConfigMap with the [`Settings`], and of the Secret for heartbeats. Both are in `kube-system`.
pub const NAME: &str = "pintle-addresses";
/// The collection that has both ConfigMaps.
pub const CONFIG_MAPS: &str = "/api/v1/namespaces/kube-system/configmaps";
/// The annotation of the add-ons' ConfigMap with the [`NodeSettings`].
pub const SETTINGS_ANNOTATION: &str = "pintle.io/address-settings";
/// The annotation with a Node's report. That of the ConfigMap has the reports of servers without a node, by name.
pub const REPORT_ANNOTATION: &str = "pintle.io/floating-addresses";

/// The floating addresses of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Settings {
    /// Those of the API, at most one per IP family.
    pub api: Vec<IpAddr>,
    /// Those that Services and Gateways get.
    pub pool: Pool,
}

/// What every node knows.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeSettings {
    /// The cluster's floating addresses.
    pub addresses: Settings,
    /// The key for the addresses of Services. Those of the API and the gateway have another, which only servers know.
    pub key: Option<Key>,
}

/// Why a text is no setting for floating addresses.
#[derive(Debug, thiserror::Error)]
pub enum InvalidSetting {
    /// The pool is invalid.
    #[error(transparent)]
    Pool(#[from] InvalidPool),
    /// The API's addresses are invalid.
    #[error(
        "expected one IP address for the API, or one per IP family, without a port or a prefix length"
    )]
    Api,
}

impl Settings {
    /// Reads the data of the ConfigMap.
    ///
    /// # Errors
    /// If a value is invalid.
    pub fn decode(data: &BTreeMap<String, String>) -> Result<Self, InvalidSetting> {
        let text = |key| data.get(key).map_or("", String::as_str);
        Ok(Self {
            api: parse_api(text("api"))?,
            pool: text("pool").parse()?,
        })
    }

    /// The data of the ConfigMap.
    #[must_use]
    pub fn encode(&self) -> BTreeMap<String, String> {
        let api: Vec<String> = self.api.iter().map(IpAddr::to_string).collect();
        BTreeMap::from([
            ("api".to_owned(), api.join(",")),
            ("pool".to_owned(), self.pool.to_string()),
        ])
    }

    /// Whether the cluster has no floating address.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.api.is_empty() && self.pool.is_empty()
    }
}

/// Parses the comma-separated addresses of the API.
///
/// # Errors
/// If one is invalid, or two have the same family.
pub fn parse_api(text: &str) -> Result<Vec<IpAddr>, InvalidSetting> {
    let list: Pool = text.parse().map_err(|error| match error {
        InvalidPool::NotUnicast(_) => InvalidSetting::Pool(error),
        _ => InvalidSetting::Api,
    })?;
    let addresses: Vec<IpAddr> = list.addresses(2).collect();
    match addresses[..] {
        [] | [_] => Ok(addresses),
        [first, second] if first.is_ipv6() != second.is_ipv6() => Ok(addresses),
        _ => Err(InvalidSetting::Api),
    }
}

/// A watch of the [`NodeSettings`].
pub(crate) struct SettingsWatch {
    informer: Informer<Option<NodeSettings>>,
    last: Mutex<NodeSettings>,
}

impl SettingsWatch {
    pub(crate) fn start(changes: &Changes, client: &Client) -> Self {
        let api = Api::namespaced(client.clone(), "kube-system");
        let one = informer::config().fields(&format!("metadata.name={}", switches::NAME));
        let extract = |map: ConfigMap| {
            serde_json::from_str(map.metadata.annotations?.get(SETTINGS_ANNOTATION)?).ok()
        };
        Self {
            informer: changes.watch(api, one, extract),
            last: Mutex::default(),
        }
    }

    /// The last settings hold while the annotation is missing, so that deleting it renumbers no Service.
    pub(crate) async fn current(&self) -> NodeSettings {
        self.informer.synced().await;
        let mut last = self.last.lock();
        if let Some((_, found)) = self.informer.all().pop()
            && let Some(settings) = &*found
        {
            last.clone_from(settings);
        }
        last.clone()
    }
}

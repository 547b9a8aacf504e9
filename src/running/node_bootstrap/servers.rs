//! The API servers that a node knows, kept in `pki/api-servers` so that it can restart while one of them is gone.

#[cfg(test)]
mod tests;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use anyhow::Context;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::api::ListParams;
use kube::{Api, Client};
use serde::{Deserialize, Serialize};

use super::credentials;
use crate::operations::join_token::format::Token;

/// Selects the EndpointSlices of the API servers in the namespace `default`.
pub(crate) const SELECTOR: &str = "kubernetes.io/service-name=kubernetes";
/// Servers that have left the EndpointSlices may come back, so they are kept up to this total.
const MAX_URLS: usize = 16;

/// The URLs at which the servers of a cluster advertise themselves.
pub(crate) async fn advertised(client: &Client) -> anyhow::Result<Vec<String>> {
    let slices: Api<EndpointSlice> = Api::namespaced(client.clone(), "default");
    let slices = slices.list(&ListParams::default().labels(SELECTOR)).await;
    let slices = slices.context("failed to list the API servers")?;
    Ok(slices.iter().flat_map(urls).collect())
}

/// The URLs of a slice's ready endpoints.
pub(crate) fn urls(slice: &EndpointSlice) -> Vec<String> {
    let slice = serde_json::to_value(slice).unwrap_or_default();
    let port = slice["ports"][0]["port"].as_u64();
    let endpoints = reconcile::call::array(&slice, "/endpoints").iter();
    let ready = endpoints.filter(|endpoint| endpoint["conditions"]["ready"] != false);
    let url = |endpoint: &serde_json::Value| {
        let address = endpoint["addresses"][0].as_str()?.parse().ok()?;
        let address = SocketAddr::new(address, port?.try_into().ok()?);
        Some(format!("https://{address}"))
    };
    ready.filter_map(url).collect()
}

/// The content of the record.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Known {
    /// Never empty. A start tries the first one first.
    pub(crate) urls: Vec<String>,
    /// The ID of the last token whose URLs were taken in.
    #[serde(default)]
    token: String,
    /// The [epoch](super::epoch) that the node follows.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(super) epoch: u64,
}

impl Known {
    pub(crate) fn new(urls: Vec<String>) -> Self {
        let token = String::new();
        Self {
            urls,
            token,
            epoch: 0,
        }
    }

    /// Forgets all servers but one.
    pub(crate) fn reset(data_dir: &Path, url: &str) -> anyhow::Result<()> {
        Self::new(vec![url.to_owned()]).write(data_dir)
    }

    /// Reads the record. A node of release 565fbf1 has only the URL in its kubeconfig.
    pub(crate) fn read(data_dir: &Path) -> anyhow::Result<Self> {
        let recorded = Self::recorded(data_dir);
        Ok(match recorded.urls.is_empty() {
            true => Self::new(vec![credentials::url(data_dir)?]),
            false => recorded,
        })
    }

    fn recorded(data_dir: &Path) -> Self {
        let text = credentials::read(&path(data_dir)).unwrap_or_default();
        serde_json::from_str(&text).unwrap_or_default()
    }

    /// Reads the record and takes in the flags.
    pub(crate) fn settle(
        data_dir: &Path,
        token: Option<&Token>,
        server: Option<&str>,
    ) -> anyhow::Result<Self> {
        let mut known = Self::read(data_dir)?;
        if let Some(token) = token {
            known.take_in(&token.id, &token.urls);
        }
        if let Some(server) = server {
            known.prefer(server);
        }
        if known != Self::recorded(data_dir) {
            known.write(data_dir)?;
        }
        Ok(known)
    }

    pub(crate) fn write(&self, data_dir: &Path) -> anyhow::Result<()> {
        credentials::write(&path(data_dir), &serde_json::to_string(self)?)
    }

    /// Moves or adds a URL to the front.
    pub(super) fn prefer(&mut self, url: &str) {
        self.urls.retain(|known| known != url);
        self.urls.insert(0, url.to_owned());
    }

    /// Adds the advertised servers, behind the first URL and before the others.
    pub(crate) fn learn(&mut self, advertised: &[String]) {
        let first = self.urls[0].clone();
        advertised.iter().rev().for_each(|url| self.prefer(url));
        self.prefer(&first);
        self.urls.truncate(MAX_URLS);
    }

    /// A new token without any known server is from a cluster that has moved, as by a restore. The old servers are
    /// forgotten then: if one still runs, it has another history.
    fn take_in(&mut self, id: &str, urls: &[String]) {
        if self.token == id {
            return;
        }
        id.clone_into(&mut self.token);
        match urls.iter().any(|url| self.urls.contains(url)) {
            true => self.learn(urls),
            false => self.urls = urls.to_vec(),
        }
    }
}

fn path(data_dir: &Path) -> PathBuf {
    data_dir.join("pki/api-servers")
}

fn is_zero(epoch: &u64) -> bool {
    *epoch == 0
}

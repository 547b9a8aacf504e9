//! How a joining node learns the cluster's address ranges.
//!
//! The Service CIDR is in the ServiceCIDR `kubernetes`. The pod CIDR is in no standard object, so servers publish their
//! record of it in a ConfigMap; a cluster with the default has neither.

use std::path::Path;
use std::time::Duration;
use std::{fs, io};

use anyhow::{Context, anyhow};
use kube::Client;
use reconcile::call;
use serde_json::json;

use super::credentials;
use crate::token::objects::NETWORK;
use crate::up::service_cidr::ServiceCidr;

const CONFIG_MAPS: &str = "/api/v1/namespaces/kube-public/configmaps";
pub(super) const SERVICE_CIDRS: &str = "/apis/networking.k8s.io/v1/servicecidrs";
const RECORD: &str = "pki/cluster-cidr";
const KEY: &str = "cluster-cidr";
/// An admission webhook whose pods are not running yet must not hold up a server's start.
const PUBLISH_TIMEOUT: Duration = Duration::from_secs(10);

/// A cluster's address ranges; `None` stands for the default.
pub(super) struct Network {
    services: Option<ServiceCidr>,
    pods: Option<String>,
}

impl Network {
    pub(super) async fn fetch(proxy: &Client, joining: &Client) -> anyhow::Result<Self> {
        let found = match call::find(proxy, SERVICE_CIDRS, "kubernetes").await {
            // A cluster that is older than this API.
            Err(error) if matches!(error.code(), Some(403 | 404)) => None,
            found => found.map_err(|error| anyhow!("failed to get the ServiceCIDR: {error}"))?,
        };
        let cidrs = found.iter().flat_map(|it| call::array(it, "/spec/cidrs"));
        let mut cidrs = cidrs.filter_map(|cidr| cidr.as_str()?.parse().ok().map(ServiceCidr));
        let pods = match call::get(joining, &format!("{CONFIG_MAPS}/{NETWORK}")).await {
            Ok(config_map) => config_map["data"][KEY].as_str().map(str::to_owned),
            Err(error) if error.is_not_found() => None,
            Err(error) => return Err(anyhow!("failed to get the pod CIDR: {error}")),
        };
        let services = cidrs.find(|cidr| !cidr.0.is_ipv6());
        Ok(Self { services, pods })
    }

    pub(super) fn record(&self, data_dir: &Path) -> anyhow::Result<()> {
        if let Some(services) = self.services {
            services.record(data_dir)?;
        }
        let path = data_dir.join(RECORD);
        match &self.pods {
            Some(text) => credentials::write(&path, text),
            None if path.exists() => Ok(fs::remove_file(&path)?),
            None => Ok(()),
        }
    }
}

/// Publishes a server's record of the pod CIDR, if it has one.
pub(crate) async fn publish(client: &Client, data_dir: &Path) -> anyhow::Result<()> {
    let text = match fs::read_to_string(data_dir.join(RECORD)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        text => text.with_context(|| format!("failed to read {RECORD}"))?,
    };
    let (data, path) = (json!({KEY: text}), format!("{CONFIG_MAPS}/{NETWORK}"));
    let publishing = async {
        let edited = call::edit(client, &path, |found| {
            Ok(std::mem::replace(&mut found["data"], data.clone()) != data)
        });
        if edited.await?.is_some() {
            return Ok(());
        }
        let object = json!({"metadata": {"name": NETWORK}, "data": data});
        match call::create(client, CONFIG_MAPS, &object).await {
            Err(error) if !error.is_already_exists() => Err(error),
            _ => Ok(()),
        }
    };
    let published = call::within(PUBLISH_TIMEOUT, publishing).await;
    published.map_err(|error| anyhow!("failed to publish the pod CIDR: {error}"))
}

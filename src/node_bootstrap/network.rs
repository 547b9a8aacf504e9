//! How a joining node learns the cluster's address ranges, and which parts of its network are [replaced](Replaced).
//!
//! The Service CIDR is in the ServiceCIDR `kubernetes`. The rest is in no standard object, so servers publish their
//! records in a ConfigMap; a cluster with the defaults has neither.

use std::path::Path;
use std::time::Duration;
use std::{fs, io};

use anyhow::{Context, anyhow};
use kube::Client;
use reconcile::call;
use serde_json::{Value, json};

use super::credentials;
use crate::join_token::objects::NETWORK;
use crate::settings::addons::replaced::{self, Replaced};
use crate::settings::service_cidr::ServiceCidr;

const CONFIG_MAPS: &str = "/api/v1/namespaces/kube-public/configmaps";
pub(super) const SERVICE_CIDRS: &str = "/apis/networking.k8s.io/v1/servicecidrs";
const RECORD: &str = "pki/cluster-cidr";
const KEY: &str = "cluster-cidr";
const REPLACED_KEY: &str = "replaced-addons";
/// An admission webhook whose pods are not running yet must not hold up a server's start.
const PUBLISH_TIMEOUT: Duration = Duration::from_secs(10);

/// A cluster's address ranges; `None` stands for the default.
pub(crate) struct Network {
    services: Option<ServiceCidr>,
    pods: Option<String>,
    replaced: Replaced,
}

impl Network {
    pub(crate) async fn fetch(proxy: &Client, joining: &Client) -> anyhow::Result<Self> {
        let found = match call::find(proxy, SERVICE_CIDRS, "kubernetes").await {
            // A cluster that is older than this API.
            Err(error) if matches!(error.code(), Some(403 | 404)) => None,
            found => found.map_err(|error| anyhow!("failed to get the ServiceCIDR: {error}"))?,
        };
        let cidrs = found.iter().flat_map(|it| call::array(it, "/spec/cidrs"));
        let mut cidrs = cidrs.filter_map(|cidr| cidr.as_str()?.parse().ok().map(ServiceCidr));
        let data = match call::get(joining, &format!("{CONFIG_MAPS}/{NETWORK}")).await {
            Ok(mut config_map) => config_map["data"].take(),
            Err(error) if error.is_not_found() => Value::Null,
            Err(error) => return Err(anyhow!("failed to get the pod CIDR: {error}")),
        };
        let services = cidrs.find(|cidr| !cidr.0.is_ipv6());
        Ok(Self {
            services,
            pods: data[KEY].as_str().map(str::to_owned),
            replaced: Replaced::named(data[REPLACED_KEY].as_str().unwrap_or_default().lines()),
        })
    }

    pub(crate) fn record(&self, data_dir: &Path) -> anyhow::Result<()> {
        if let Some(services) = self.services {
            services.record(data_dir)?;
        }
        self.replaced.record(data_dir)?;
        let path = data_dir.join(RECORD);
        match &self.pods {
            Some(text) => credentials::write(&path, text),
            None if path.exists() => Ok(fs::remove_file(&path)?),
            None => Ok(()),
        }
    }
}

/// Publishes a server's records, if it has any.
pub(crate) async fn publish(client: &Client, data_dir: &Path) -> anyhow::Result<()> {
    let (mut data, path) = (Value::Null, format!("{CONFIG_MAPS}/{NETWORK}"));
    for (key, record) in [(KEY, RECORD), (REPLACED_KEY, replaced::RECORD)] {
        match fs::read_to_string(data_dir.join(record)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            text => {
                data[key] = text
                    .with_context(|| format!("failed to read {record}"))?
                    .into()
            }
        }
    }
    if data.is_null() {
        return Ok(());
    }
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

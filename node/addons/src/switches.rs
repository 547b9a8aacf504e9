//! The ConfigMap in which the servers publish which add-ons are enabled, for the agents on all nodes.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::ConfigMap;
use kube::{Api, Client};
use reconcile::{Error, call, informer};
use serde_json::{Value, json};

use crate::informer::{Changes, Informer};

/// Its name, in `kube-system`.
pub const NAME: &str = "pintle-addons";
const COLLECTION: &str = "/api/v1/namespaces/kube-system/configmaps";
const DISABLED: &str = "disabled";

/// Writes whether each add-on is enabled.
///
/// # Errors
/// If a request fails.
pub async fn publish(client: &Client, states: &BTreeMap<String, bool>) -> Result<(), Error> {
    let text = |is_enabled: bool| if is_enabled { "enabled" } else { DISABLED };
    let data: Value = states
        .iter()
        .map(|(name, state)| (name, text(*state)))
        .collect();
    let update = |map: &mut Value| Ok(std::mem::replace(&mut map["data"], data.clone()) != data);
    if call::edit(client, &format!("{COLLECTION}/{NAME}"), update)
        .await?
        .is_none()
    {
        let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": NAME}, "data": data});
        call::create(client, COLLECTION, &map).await?;
    }
    Ok(())
}

/// Waits until `check` returns a value for the names of the disabled add-ons. It is not called without the ConfigMap.
pub async fn wait_for<T>(client: Client, check: impl Fn(Vec<&str>) -> Option<T>) -> T {
    let api: Api<ConfigMap> = Api::namespaced(client, "kube-system");
    informer::wait_for(api, NAME, |map| {
        let disabled = map?.data.as_ref()?.iter().filter(|it| it.1 == DISABLED);
        check(disabled.map(|it| it.0.as_str()).collect())
    })
    .await
}

/// A watch of the ConfigMap.
pub(crate) struct Switches(Informer<BTreeMap<String, String>>);

impl Switches {
    pub(crate) fn watch(changes: &Changes, client: &Client) -> Self {
        let api = Api::namespaced(client.clone(), "kube-system");
        let one = informer::config().fields(&format!("metadata.name={NAME}"));
        Self(changes.watch(api, one, |map: ConfigMap| map.data.unwrap_or_default()))
    }

    /// Without the ConfigMap an add-on counts as enabled, so that deleting it does not lift NetworkPolicies.
    pub(crate) async fn is_enabled(&self, addon: &str) -> bool {
        self.0.synced().await;
        !self
            .0
            .all()
            .iter()
            .any(|(_, data)| data.get(addon).is_some_and(|it| it == DISABLED))
    }
}

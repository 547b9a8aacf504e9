//! Gateway API's CRDs, and the classes by which objects select this proxy.

#[cfg(test)]
mod tests;

use addons::class::Class;
use kube::Client;
use nginxcompat::permissions::SHARED_HOSTS;
use reconcile::{Error, call};
use serde_json::value::RawValue;
use serde_json::{Value, json};

use crate::{CONTROLLER, GROUP};

/// The name of both classes.
pub(crate) const CLASS: &str = "pintle";
pub(crate) const DEFAULT_CLASS: &str = "ingressclass.kubernetes.io/is-default-class";
pub(crate) const TLS_ROUTES: &str = "tlsroutes.gateway.networking.k8s.io";
const GATEWAYS: &str = "gateways.gateway.networking.k8s.io";
const MANAGED_BY: &str = "app.kubernetes.io/managed-by";
const BUNDLE_VERSION: &str = "gateway.networking.k8s.io/bundle-version";
const CRDS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

/// The standard channel and TLSRoute, without descriptions: each CRD by its name. `cargo xtask kinds` generates it.
const DEFINITIONS: &str = include_str!("crds.json");

/// The IngressClass `pintle`. Release 0.1.3 would take a missing [`SHARED_HOSTS`] as consent to share.
pub const INGRESS_CLASS: Class = Class {
    collection: "/apis/networking.k8s.io/v1/ingressclasses",
    object: || {
        json!({
            "apiVersion": "networking.k8s.io/v1", "kind": "IngressClass",
            "metadata": {"name": CLASS, "annotations": {SHARED_HOSTS: ""}}, "spec": {"controller": CONTROLLER},
        })
    },
    implementation: "/spec/controller",
    default_annotation: Some(DEFAULT_CLASS),
};

const GATEWAY_CLASS: Class = Class {
    collection: "/apis/gateway.networking.k8s.io/v1/gatewayclasses",
    object: || {
        json!({
            "apiVersion": format!("{GROUP}/v1"), "kind": "GatewayClass",
            "metadata": {"name": CLASS}, "spec": {"controllerName": CONTROLLER},
        })
    },
    implementation: "/spec/controllerName",
    default_annotation: None,
};

/// Creates the CRDs and the GatewayClass `pintle` where they are missing, or deletes that class. A CRD is never
/// deleted, and is updated only if Pintle installed an older version that nobody has changed.
///
/// # Errors
/// If a request fails, which includes the moment before a new CRD is established. It is safe to retry.
pub async fn install_gateway_api(client: &Client, is_enabled: bool) -> Result<(), Error> {
    if is_enabled {
        create_crds(client).await?;
    }
    GATEWAY_CLASS.sync(client, is_enabled, false).await
}

async fn create_crds(client: &Client) -> Result<(), Error> {
    let malformed = |error: serde_json::Error| Error::Malformed(error.to_string());
    let definitions: std::collections::BTreeMap<&str, &RawValue> =
        serde_json::from_str(DEFINITIONS).map_err(malformed)?;
    let mut has_foreign_bundle = false;
    for (name, definition) in definitions {
        let path = format!("{CRDS}/{name}");
        let found = match call::get_metadata(client, &path).await {
            Err(error) if error.is_not_found() => None,
            found => Some(found?),
        };
        let mut crd: Value = serde_json::from_str(definition.get()).map_err(malformed)?;
        crd["metadata"]["labels"] = json!({MANAGED_BY: "pintle"});
        if name == GATEWAYS {
            has_foreign_bundle = found.as_ref().is_some_and(|it| is_foreign(it, &crd));
        }
        match found {
            // It would be in the way when the user's own installation gains it.
            None if name == TLS_ROUTES && has_foreign_bundle => continue,
            None => drop(call::create(client, CRDS, &crd).await?),
            Some(found) if is_outdated(&found, &crd) => {
                let updated = call::edit(client, &path, |found| Ok(update(found, &crd))).await;
                // The gateway also works with the older version.
                if let Err(error) = updated {
                    tracing::warn!(crd = name, %error, "failed to update the CRD");
                    continue;
                }
            }
            Some(_) => continue,
        }
        // Owning only the label lets `kubectl apply --server-side` of another version pass without conflicts.
        let disown = |crd: &mut Value| {
            crd["metadata"]["managedFields"] = json!([{
                "manager": "pintle", "operation": "Update", "apiVersion": "apiextensions.k8s.io/v1", "fieldsType": "FieldsV1",
                "fieldsV1": {"f:metadata": {"f:labels": {format!("f:{MANAGED_BY}"): {}}}},
            }]);
            Ok(true)
        };
        call::edit(client, &path, disown).await?;
    }
    Ok(())
}

/// Whether the user has installed the CRD, or has replaced Pintle's by that of another bundle.
fn is_foreign(found: &Value, wanted: &Value) -> bool {
    found["metadata"]["labels"][MANAGED_BY] != "pintle"
        || (bundle_version(found) != bundle_version(wanted) && !is_outdated(found, wanted))
}

/// Whether Pintle installed the CRD from an older bundle, and only Pintle has written more than its status since.
fn is_outdated(found: &Value, wanted: &Value) -> bool {
    let mut writers = call::array(found, "/metadata/managedFields").iter();
    let is_own = found["metadata"]["labels"][MANAGED_BY] == "pintle"
        && writers.all(|it| it["manager"] == "pintle" || it["subresource"] == "status");
    is_own && bundle_version(found).is_some_and(|it| Some(it) < bundle_version(wanted))
}

/// Gives an outdated CRD the wanted spec and annotations, and returns whether it was outdated.
fn update(found: &mut Value, wanted: &Value) -> bool {
    if !is_outdated(found, wanted) {
        return false;
    }
    found["spec"] = wanted["spec"].clone();
    let annotations = wanted["metadata"]["annotations"].as_object();
    for (key, value) in annotations.into_iter().flatten() {
        found["metadata"]["annotations"][key] = value.clone();
    }
    true
}

fn bundle_version(crd: &Value) -> Option<Vec<u32>> {
    let text = crd["metadata"]["annotations"][BUNDLE_VERSION].as_str()?;
    let numbers = text.strip_prefix('v')?.split('.');
    numbers.map(|number| number.parse().ok()).collect()
}

//! Gateway API's CRDs, and the classes by which objects select this proxy.

use addons::class::Class;
use kube::Client;
use reconcile::{Error, call};
use serde_json::value::RawValue;
use serde_json::{Value, json};

use crate::{CONTROLLER, GROUP};

/// The name of both classes.
pub(crate) const CLASS: &str = "pintle";
pub(crate) const DEFAULT_CLASS: &str = "ingressclass.kubernetes.io/is-default-class";
/// On the IngressClass: the hosts that all namespaces may use, or `*`.
pub(crate) const SHARED_HOSTS: &str = "pintle.io/shared-hosts";
const MANAGED_BY: &str = "app.kubernetes.io/managed-by";
const CRDS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

/// The standard channel, without descriptions: each CRD by its name. `cargo xtask kinds` generates it.
const DEFINITIONS: &str = include_str!("crds.json");

/// The IngressClass `pintle`.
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

/// Creates the CRDs and the GatewayClass `pintle` where they are missing, or deletes that class. A CRD is never changed
/// or deleted.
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
    for (name, definition) in definitions {
        let path = format!("{CRDS}/{name}");
        match call::get_metadata(client, &path).await {
            Err(error) if error.is_not_found() => {}
            found => {
                found?;
                continue;
            }
        }
        let mut crd: Value = serde_json::from_str(definition.get()).map_err(malformed)?;
        crd["metadata"]["labels"] = json!({MANAGED_BY: "pintle"});
        call::create(client, CRDS, &crd).await?;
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

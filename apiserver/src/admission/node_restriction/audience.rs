//! `NodeRestriction` for token audiences: finds the audiences that a pod's projected and CSI volumes refer to.

use api::status::Reason;
use serde_json::Value;

use super::NodeRequest;
use crate::admission::unstructured;
use crate::fault::{Result, Status};
use crate::object;

/// In-tree volume plugins, and the CSI drivers that they were migrated to (csi-translation-lib).
const DRIVERS: [(&str, &str); 7] = [
    ("gcePersistentDisk", "pd.csi.storage.gke.io"),
    ("awsElasticBlockStore", "ebs.csi.aws.com"),
    ("cinder", "cinder.csi.openstack.org"),
    ("azureDisk", "disk.csi.azure.com"),
    ("azureFile", "file.csi.azure.com"),
    ("vsphereVolume", "csi.vsphere.vmware.com"),
    ("portworxVolume", "pxd.portworx.com"),
];

/// Whether a volume of a pod needs a token for that audience.
///
/// # Errors
/// No volume does, and a lookup failed.
pub(super) fn is_referenced(ctx: &NodeRequest<'_>, pod: &Value, audience: &str) -> Result<bool> {
    let mut errors = Vec::new();
    for volume in unstructured::items(&pod["spec"]["volumes"]) {
        let sources = unstructured::items(&volume["projected"]["sources"]).iter();
        let mut tokens = sources
            .map(|source| &source["serviceAccountToken"])
            .filter(|token| token.is_object());
        if tokens.any(|token| unstructured::text(&token["audience"]) == audience) {
            return Ok(true);
        }
        match has_audience(ctx, pod, volume, audience) {
            Ok(true) => return Ok(true),
            Ok(false) => {}
            Err(error) => errors.push(error.message),
        }
    }
    let missing = api::status::aggregate(errors);
    missing.map_or(Ok(false), |all| Err(Status::failure(Reason::NotFound, all)))
}

fn has_audience(
    ctx: &NodeRequest<'_>,
    pod: &Value,
    volume: &Value,
    audience: &str,
) -> Result<bool> {
    let Some(driver) = driver_of(ctx, pod, volume)? else {
        return Ok(false);
    };
    let found = ctx.lookup.get("storage.k8s.io", "csidrivers", "", &driver);
    let missing = || Status::not_found("storage.k8s.io", "csidriver", &driver);
    let found = found.ok_or_else(missing)?;
    let mut requests = unstructured::items(&found["spec"]["tokenRequests"]).iter();
    Ok(requests.any(|request| unstructured::text(&request["audience"]) == audience))
}

fn driver_of(ctx: &NodeRequest<'_>, pod: &Value, volume: &Value) -> Result<Option<String>> {
    let claim = if volume["ephemeral"]["volumeClaimTemplate"].is_object() {
        Some(format!(
            "{}-{}",
            object::name(pod),
            unstructured::text(&volume["name"])
        ))
    } else {
        let name = volume["persistentVolumeClaim"]["claimName"].as_str();
        name.map(ToOwned::to_owned)
    };
    let Some(claim) = claim else {
        return Ok(driver(volume));
    };
    let get = |resource, kind, namespace, name: &str| {
        let found = ctx.lookup.get("", resource, namespace, name);
        found.ok_or_else(|| Status::not_found("", kind, name))
    };
    let claim = get(
        "persistentvolumeclaims",
        "persistentvolumeclaim",
        ctx.request.namespace,
        &claim,
    )?;
    let name = unstructured::text(&claim["spec"]["volumeName"]);
    let volume = get("persistentvolumes", "persistentvolume", "", name)?;
    Ok(driver(&volume["spec"]))
}

/// Returns the CSI driver of a volume source.
fn driver(source: &Value) -> Option<String> {
    if let Some(driver) = source["csi"]["driver"].as_str() {
        return Some(driver.to_owned()).filter(|driver| !driver.is_empty());
    }
    let built_in = DRIVERS.iter().find(|(kind, _)| source[*kind].is_object());
    built_in.map(|(_, driver)| (*driver).to_owned())
}

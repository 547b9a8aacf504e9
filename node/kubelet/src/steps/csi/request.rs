//! Builds the parts of requests to a driver: the volume capability, the volume context, secrets and tokens.

use std::collections::BTreeMap;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::{Pod, Secret, SecretReference};
use k8s_openapi::api::storage::v1::CSIDriverSpec;
use kube::{Api, Client};
use pluginapi::csi::VolumeCapability;
use pluginapi::csi::node_service_capability::rpc::Type as Capability;
use pluginapi::csi::volume_capability::access_mode::Mode;
use pluginapi::csi::volume_capability::{AccessMode, AccessType, BlockVolume, MountVolume};
use reconcile::decode::Lenient;
use serde_json::json;

use super::spec::Spec;
use crate::base::pod::PodExt;
use crate::base::references;
use crate::state::csi_state::Error;
use crate::state::csi_state::driver::Connection;
use crate::state::csi_state::record::{Record, VolumeMode};
use crate::state::tokens::Tokens;

pub(super) type Strings = BTreeMap<String, String>;

/// The key of service account tokens, in the volume context or among the secrets.
pub(super) const TOKENS: &str = "csi.storage.k8s.io/serviceAccount.tokens";

pub(super) fn capability(spec: &Spec, pod: &Pod, driver: &Connection) -> VolumeCapability {
    let counts_writers = driver.supports(Capability::SingleNodeMultiWriter);
    let mode = match spec.access_modes.first().map(String::as_str) {
        Some("ReadOnlyMany") => Mode::MultiNodeReaderOnly,
        Some("ReadWriteMany") => Mode::MultiNodeMultiWriter,
        Some("ReadWriteOncePod") if counts_writers => Mode::SingleNodeSingleWriter,
        _ if counts_writers => Mode::SingleNodeMultiWriter,
        _ => Mode::SingleNodeWriter,
    };
    let group = fs_group(pod).filter(|_| driver.supports(Capability::VolumeMountGroup));
    VolumeCapability {
        access_mode: Some(AccessMode { mode: mode.into() }),
        access_type: Some(match spec.mode {
            VolumeMode::Block => AccessType::Block(BlockVolume {}),
            VolumeMode::Filesystem => AccessType::Mount(MountVolume {
                fs_type: spec.source.fs_type.clone().unwrap_or_default(),
                mount_flags: spec.mount_options.clone(),
                volume_mount_group: group.map(|it| it.to_string()).unwrap_or_default(),
            }),
        }),
    }
}

pub(super) fn fs_group(pod: &Pod) -> Option<u32> {
    let group = pod.spec().security_context.as_ref()?.fs_group?;
    group.try_into().ok()
}

/// The staging path; empty for inline volumes and for drivers that do not stage.
pub(super) fn staging_path(spec: &Spec, record: &Record, driver: &Connection) -> String {
    match spec.claim.is_some() && driver.supports(Capability::StageUnstageVolume) {
        true => driver.path(&record.staging()),
        false => String::new(),
    }
}

/// The volume context of `NodePublishVolume`. The kubelet's keys replace a pod author's.
pub(super) fn volume_context(spec: &Spec, pod: &Pod, driver: &CSIDriverSpec) -> Strings {
    let mut context = spec.attributes();
    if driver.pod_info_on_mount == Some(true) {
        let ephemeral = spec.claim.is_none().to_string();
        for (key, value) in [
            ("pod.name", pod.name()),
            ("pod.namespace", pod.namespace()),
            ("pod.uid", pod.uid()),
            ("serviceAccount.name", references::service_account(pod)),
            ("ephemeral", &ephemeral),
        ] {
            context.insert(format!("csi.storage.k8s.io/{key}"), value.to_owned());
        }
    }
    context
}

pub(super) async fn secrets(
    client: &Client,
    reference: Option<&SecretReference>,
) -> Result<Strings, Error> {
    let Some(reference) = reference else {
        return Ok(Strings::new());
    };
    let namespace = reference.namespace.as_deref().unwrap_or_default();
    let name = reference.name.as_deref().unwrap_or_default();
    let api: Api<Lenient<Secret>> = Api::namespaced(client.clone(), namespace);
    let secret = api.get(name).await.map_err(reconcile::Error::from);
    let secret = secret.map_err(|error| Error::GetSecret(format!("{namespace}/{name}"), error))?;
    let mut secrets = Strings::new();
    for (key, value) in secret.0.data.unwrap_or_default() {
        let Ok(value) = String::from_utf8(value.0) else {
            return Err(Error::Invalid(format!(
                "key {key:?} of Secret {namespace}/{name} is not UTF-8"
            )));
        };
        secrets.insert(key, value);
    }
    Ok(secrets)
}

/// The value of [`TOKENS`], if the driver has `tokenRequests`.
pub(super) async fn tokens(
    client: &Client,
    pod: &Pod,
    driver: &CSIDriverSpec,
    cache: &mut Tokens,
) -> Result<Option<String>, Error> {
    let mut all = serde_json::Map::new();
    for request in driver.token_requests.as_deref().unwrap_or_default() {
        let key = (request.audience.clone(), request.expiration_seconds);
        let fetched = cache.fetch_one(client, pod, key, Timestamp::now()).await;
        let (token, expiry) = fetched.map_err(Error::Token)?;
        let status = json!({"token": token, "expirationTimestamp": expiry});
        all.insert(request.audience.clone(), status);
    }
    Ok((!all.is_empty()).then(|| json!(all).to_string()))
}

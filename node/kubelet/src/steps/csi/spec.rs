//! A pod's CSI volume, whether it comes from a PersistentVolume or is inline.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{
    CSIPersistentVolumeSource, CSIVolumeSource, PersistentVolumeSpec, Pod, SecretReference,
};
use k8s_openapi::api::storage::v1::CSIDriverSpec;

use crate::base::pod::PodExt;
use crate::state::csi_state::Error;
use crate::state::csi_state::record::{Phase, Record, VolumeMode, sha256};

/// A CSI volume as one pod uses it.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Spec {
    /// The name of the PersistentVolume, or of an inline volume.
    pub(crate) name: String,
    pub(super) source: CSIPersistentVolumeSource,
    /// The PVC in the pod's namespace; `None` for an inline volume.
    pub(super) claim: Option<String>,
    pub(super) access_modes: Vec<String>,
    pub(super) mount_options: Vec<String>,
    pub(super) mode: VolumeMode,
    pub(super) read_only: bool,
}

impl Spec {
    /// The PersistentVolume `name`, if it is a CSI volume. `read_only` is the pod's setting.
    pub(crate) fn persistent(
        name: &str,
        volume: &PersistentVolumeSpec,
        claim: &str,
        read_only: bool,
    ) -> Option<Self> {
        let source = volume.csi.clone()?;
        Some(Self {
            name: name.to_owned(),
            claim: Some(claim.to_owned()),
            access_modes: volume.access_modes.clone().unwrap_or_default(),
            mount_options: volume.mount_options.clone().unwrap_or_default(),
            mode: match volume.volume_mode.as_deref() {
                Some("Block") => VolumeMode::Block,
                _ => VolumeMode::Filesystem,
            },
            read_only: read_only || source.read_only == Some(true),
            source,
        })
    }

    /// The inline ephemeral volume `name` of a pod.
    pub(crate) fn inline(pod: &Pod, name: &str, source: &CSIVolumeSource) -> Self {
        let secret = source.node_publish_secret_ref.as_ref();
        Self {
            name: name.to_owned(),
            source: CSIPersistentVolumeSource {
                driver: source.driver.clone(),
                volume_handle: format!("csi-{}", sha256(&[pod.uid(), name])),
                fs_type: source.fs_type.clone(),
                volume_attributes: source.volume_attributes.clone(),
                node_publish_secret_ref: secret.map(|secret| SecretReference {
                    name: Some(secret.name.clone()),
                    namespace: Some(pod.namespace().to_owned()),
                }),
                ..CSIPersistentVolumeSource::default()
            },
            access_modes: vec!["ReadWriteOnce".to_owned()],
            read_only: source.read_only == Some(true),
            ..Self::default()
        }
    }

    pub(super) fn has_access_mode(&self, mode: &str) -> bool {
        self.access_modes.iter().any(|known| known == mode)
    }

    pub(super) fn attributes(&self) -> BTreeMap<String, String> {
        self.source.volume_attributes.clone().unwrap_or_default()
    }

    /// Checks the volume's lifecycle mode against the CSIDriver, if there is one.
    pub(super) fn check_lifecycle(&self, driver: Option<&CSIDriverSpec>) -> Result<(), Error> {
        let mode = self.lifecycle_mode();
        let cause = match driver.map(|it| it.volume_lifecycle_modes.as_deref()) {
            None | Some(None) if self.claim.is_some() => return Ok(()),
            Some(Some(modes)) if modes.iter().any(|known| known == mode) => return Ok(()),
            Some(modes) => format!("only supports {:?}", modes.unwrap_or_default()),
            None => "no CSIDriver object".to_owned(),
        };
        let name = &self.source.driver;
        Err(Error::Invalid(format!(
            "volume mode {mode:?} not supported by driver {name} ({cause})"
        )))
    }

    /// A new record. `node` is given if the volume has to be attached to it.
    pub(super) fn record(&self, pod: &Pod, node: Option<&str>) -> Record {
        let (driver, handle) = (&self.source.driver, &self.source.volume_handle);
        let attachment = node.map(|node| format!("csi-{}", sha256(&[handle, driver, node])));
        Record {
            pod_uid: pod.uid().to_owned(),
            name: self.name.clone(),
            driver_name: driver.clone(),
            volume_handle: handle.clone(),
            attachment: attachment.unwrap_or_default(),
            volume_lifecycle_mode: self.lifecycle_mode().to_owned(),
            volume_mode: self.mode,
            phase: Phase::Reserved,
        }
    }

    /// Whether the kubelet applies a pod's `fsGroup`, unless the driver offers to.
    pub(super) fn takes_fs_group(&self, driver: &CSIDriverSpec) -> bool {
        let has_fs_type = !self
            .source
            .fs_type
            .as_deref()
            .unwrap_or_default()
            .is_empty();
        let is_exclusive =
            self.has_access_mode("ReadWriteOnce") || self.has_access_mode("ReadWriteOncePod");
        let by_policy = match driver.fs_group_policy.as_deref() {
            Some("None") => false,
            Some("File") => true,
            _ => has_fs_type && is_exclusive,
        };
        by_policy && !self.read_only && self.mode == VolumeMode::Filesystem
    }

    fn lifecycle_mode(&self) -> &'static str {
        match self.claim {
            Some(_) => "Persistent",
            None => "Ephemeral",
        }
    }
}

#[cfg(test)]
mod tests;

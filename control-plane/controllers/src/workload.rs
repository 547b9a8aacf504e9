//! A cached Deployment, ReplicaSet or ReplicationController, whose pod spec stays JSON text.
//!
//! The pod spec is most of such an object, and is several times as large when decoded. Only creating a pod or writing a
//! ReplicaSet's spec needs it decoded.

#[cfg(test)]
mod tests;

use std::sync::{Arc, OnceLock};

use api::wire::json::span;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::PodSpec;
use reconcile::{Error, decode};
use sha2::{Digest as _, Sha256};

use crate::intern::{Interned, Interner};
use crate::object::{self, Kind, Metadata, Object};

/// One version of a workload.
#[derive(Clone, Debug)]
pub(crate) struct Workload<K> {
    /// The object without `spec.template.spec`.
    pub(crate) outline: Arc<K>,
    /// The text of `spec`, with the pod spec cut out at `pod_spec_start`.
    spec: Interned<()>,
    pod_spec_start: usize,
    /// The text of the pod spec, with its digest. A Deployment shares both with its ReplicaSet.
    pod_spec: Interned<OnceLock<[u8; 32]>>,
    is_deletion_assumed: bool,
}

impl<K: Kind> Workload<K> {
    /// Decodes `spec.template.spec`.
    pub(crate) fn pod_spec(&self) -> Result<Option<PodSpec>, Error> {
        let pod_spec = self.pod_spec_json().map(decode::object).transpose();
        pod_spec.map_err(|error| object::undecodable::<K>(&self.metadata().key(), &error))
    }

    /// Whether the pod specs are equal, however the API server has spelled them.
    pub(crate) fn has_same_pod_spec<O: Kind>(&self, other: &Workload<O>) -> bool {
        self.pod_spec_json() == other.pod_spec_json() || self.digest() == other.digest()
    }

    /// Encodes a changed outline with the whole `spec` of this version, byte for byte as the API server sent it.
    pub(crate) fn encode_with_spec(&self, outline: &K) -> serde_json::Result<String> {
        let mut json = serde_json::to_string(outline)?;
        if let Some(spec) = span::find(json.as_bytes(), &["spec"])
            && !self.spec.json().is_empty()
        {
            let (before, after) = self.spec.json().split_at(self.pod_spec_start);
            json.replace_range(spec, &[before, self.pod_spec.json(), after].concat());
        }
        Ok(json)
    }

    fn pod_spec_json(&self) -> Option<&str> {
        Some(self.pod_spec.json()).filter(|json| !matches!(*json, "" | "null"))
    }

    fn digest(&self) -> &[u8; 32] {
        self.pod_spec.get_or_init(|| {
            let decoded = self.pod_spec().ok();
            let canonical = decoded.and_then(|it| serde_json::to_string(&it).ok());
            let json = canonical.as_deref().or(self.pod_spec_json());
            Sha256::digest(json.unwrap_or_default()).into()
        })
    }
}

impl<K: Kind> Object for Workload<K> {
    type Kind = K;

    fn decode(json: &str, interner: &Interner) -> serde_json::Result<Self> {
        let spec = span::find(json.as_bytes(), &["spec"]).unwrap_or_default();
        let spec_json = &json[spec.clone()];
        let pod_spec = span::find(spec_json.as_bytes(), &["template", "spec"]);
        let outline: K = match &pod_spec {
            Some(pod_spec) => {
                let before = &json[..spec.start + pod_spec.start];
                let after = &json[spec.start + pod_spec.end..];
                decode::without_managed_fields(&[before, "null", after].concat())?
            }
            None => decode::without_managed_fields(json)?,
        };
        let pod_spec = pod_spec.unwrap_or_default();
        let around = [&spec_json[..pod_spec.start], &spec_json[pod_spec.end..]];
        Ok(Self {
            outline: Arc::new(outline),
            spec: interner.text(&around.concat()),
            pod_spec_start: pod_spec.start,
            pod_spec: interner.text(&spec_json[pod_spec]),
            is_deletion_assumed: false,
        })
    }

    fn metadata(&self) -> Metadata<'_> {
        self.outline.meta().into()
    }

    fn assume_deleting(&mut self, now: Timestamp) {
        Arc::make_mut(&mut self.outline).assume_deleting(now);
        self.is_deletion_assumed = true;
    }

    fn is_deletion_assumed(&self) -> bool {
        self.is_deletion_assumed
    }

    fn is_same_version(&self, other: &Self) -> bool {
        self.outline.meta() == other.outline.meta()
            && self.spec == other.spec
            && self.pod_spec == other.pod_spec
    }
}

//! Storage versions: decodes stored built-in objects of any supported version into the current one.
//!
//! A kube-apiserver stores each kind in one version, which need not be the one it serves: CRDs in `v1beta1` to this
//! day, and most kinds in their beta version for a release after they became generally available. An object keeps
//! that version until it is next written, so a store holds what every release before it left there. A version that
//! is not listed here is an error: it is never read by the type of another.

mod convert;
mod fill;
mod series;

use std::collections::HashMap;
use std::hash::{BuildHasher as _, Hash as _, Hasher as _};
use std::sync::LazyLock;

use serde_json::Value;

use crate::resources::Registry;
use crate::schema::{Gvk, Schema, TypeId, builtin, builtin_with};
use crate::wire::{self, DecodeError};
pub use series::Series;

/// Changes an object of an old version into one of the current version.
type Convert = fn(&mut Value) -> Result<(), DecodeError>;

/// How an old version differs from `v1`.
#[derive(Clone, Copy)]
enum Difference {
    /// In nothing but its name.
    None,
    /// In what some values mean.
    Values(Convert),
    /// In its fields, which `beta.txt` describes.
    Fields(Convert),
    /// In its fields; it is only ever stored as JSON.
    Json(Convert),
}

/// Old versions: the group, its kinds, their versions, and how those differ from `v1`.
#[rustfmt::skip]
const OLD: &[(&str, &[&str], &[&str], Difference)] = &[
    ("admissionregistration.k8s.io",
        &["MutatingAdmissionPolicy", "MutatingAdmissionPolicyBinding", "ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding"],
        &["v1alpha1", "v1beta1"], Difference::None),
    ("admissionregistration.k8s.io", &["MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"], &["v1beta1"], Difference::None),
    ("apiextensions.k8s.io", &["CustomResourceDefinition"], &["v1beta1"], Difference::Json(convert::definition)),
    ("apiregistration.k8s.io", &["APIService"], &["v1beta1"], Difference::None),
    ("batch", &["CronJob"], &["v1beta1"], Difference::None),
    ("certificates.k8s.io", &["CertificateSigningRequest"], &["v1beta1"], Difference::Values(convert::signing_request)),
    ("certificates.k8s.io", &["ClusterTrustBundle"], &["v1alpha1", "v1beta1"], Difference::None),
    ("coordination.k8s.io", &["Lease"], &["v1beta1"], Difference::None),
    ("discovery.k8s.io", &["EndpointSlice"], &["v1beta1"], Difference::Fields(convert::endpoint_slice)),
    ("flowcontrol.apiserver.k8s.io", &["FlowSchema"], &["v1beta1", "v1beta2", "v1beta3"], Difference::None),
    ("flowcontrol.apiserver.k8s.io", &["PriorityLevelConfiguration"], &["v1beta1", "v1beta2"], Difference::Fields(convert::assured_shares)),
    ("flowcontrol.apiserver.k8s.io", &["PriorityLevelConfiguration"], &["v1beta3"], Difference::Values(convert::zero_shares)),
    ("networking.k8s.io", &["IPAddress", "IngressClass", "ServiceCIDR"], &["v1beta1"], Difference::None),
    ("networking.k8s.io", &["Ingress"], &["v1beta1"], Difference::Fields(convert::ingress)),
    ("node.k8s.io", &["RuntimeClass"], &["v1beta1"], Difference::None),
    ("policy", &["PodDisruptionBudget"], &["v1beta1"], Difference::Values(convert::disruption_budget)),
    ("resource.k8s.io", &["DeviceClass"], &["v1beta1", "v1beta2"], Difference::None),
    ("resource.k8s.io", &["DeviceTaintRule"], &["v1alpha3"], Difference::Fields(convert::taint_rule)),
    ("resource.k8s.io", &["DeviceTaintRule", "ResourceClaim", "ResourceClaimTemplate", "ResourceSlice"], &["v1beta2"], Difference::None),
    ("resource.k8s.io", &["ResourceClaim", "ResourceClaimTemplate"], &["v1beta1"], Difference::Fields(convert::claim)),
    ("resource.k8s.io", &["ResourceSlice"], &["v1beta1"], Difference::Fields(convert::resource_slice)),
    ("scheduling.k8s.io", &["PriorityClass"], &["v1beta1"], Difference::None),
    ("storage.k8s.io", &["CSIDriver", "CSINode", "CSIStorageCapacity", "StorageClass", "VolumeAttachment"], &["v1beta1"], Difference::None),
    ("storage.k8s.io", &["VolumeAttributesClass"], &["v1alpha1", "v1beta1"], Difference::None),
    ("storagemigration.k8s.io", &["StorageVersionMigration"], &["v1beta1"], Difference::None),
];

/// The built-in types, with those of old versions in the place of the ones that they differ from.
static BETA: LazyLock<Schema> = LazyLock::new(|| {
    builtin_with(include_str!("stored/beta.txt"))
        .expect("the embedded table of beta types is valid")
});

/// Reads an object that is stored as protobuf in its envelope.
///
/// # Errors
/// The bytes are damaged, or of a kind or version that cannot be read.
pub fn from_protobuf(bytes: &[u8]) -> Result<Value, DecodeError> {
    let envelope = wire::envelope::split(bytes)?;
    let version = Version::of(envelope.api_version, envelope.kind)?;
    if matches!(version.difference, Difference::Json(_)) {
        return Err(DecodeError::Value(format!(
            "{} {} can be read from JSON, but is stored as protobuf",
            envelope.api_version, envelope.kind
        )));
    }
    let (schema, id) = version.stored_type()?;
    version.finish(wire::protobuf::read(schema, id, envelope.raw)?)
}

/// Reads an object of a built-in kind that was stored as JSON or YAML.
///
/// # Errors
/// A value is not of its field's type, or the kind or version cannot be read.
pub fn from_tree(mut object: Value) -> Result<Value, DecodeError> {
    let text = |key: &str| object[key].as_str().unwrap_or_default();
    let version = Version::of(text("apiVersion"), text("kind"))?;
    if !matches!(version.difference, Difference::Json(_)) {
        let (schema, id) = version.stored_type()?;
        wire::normalize(schema, id, &mut object)?;
    }
    version.finish(object)
}

/// Whether a kind of a group is a built-in resource, in whichever version.
#[must_use]
pub fn is_builtin(group: &str, kind: &str) -> bool {
    static GROUPS: LazyLock<HashMap<Box<str>, Vec<Box<str>>>> = LazyLock::new(|| {
        let mut groups: HashMap<_, Vec<_>> = HashMap::new();
        for resource in Registry::builtin().resources() {
            let kinds = groups.entry(resource.group.clone()).or_default();
            kinds.push(resource.kind.clone());
        }
        groups
    });
    let kinds = GROUPS.get(group);
    kinds.is_some_and(|kinds| kinds.iter().any(|known| **known == *kind))
}

/// A stored version of a kind that can be read.
struct Version {
    /// The served version that it is converted to.
    served: Gvk,
    id: TypeId,
    difference: Difference,
}

impl Version {
    fn of(api_version: &str, kind: &str) -> Result<Self, DecodeError> {
        let mut served = Gvk::parse(api_version, kind);
        let mut difference = Difference::None;
        let mut id = builtin().kind(&served);
        if id.is_none()
            && let Some((.., found)) = OLD.iter().find(|(group, kinds, versions, _)| {
                **group == *served.group
                    && kinds.contains(&kind)
                    && versions.contains(&&*served.version)
            })
        {
            difference = *found;
            served.version = "v1".into();
            id = builtin().kind(&served);
        }
        let id = id.ok_or_else(|| unreadable(api_version, kind))?;
        Ok(Self {
            served,
            id,
            difference,
        })
    }

    /// The type that describes the stored fields.
    fn stored_type(&self) -> Result<(&'static Schema, TypeId), DecodeError> {
        if !matches!(self.difference, Difference::Fields(_)) {
            return Ok((builtin(), self.id));
        }
        let id = BETA.kind(&self.served);
        let id = id.ok_or_else(|| unreadable(&self.served.api_version(), &self.served.kind))?;
        Ok((&BETA, id))
    }

    /// Converts an object as it was stored, and sets the defaults that the release which stored it did not know.
    fn finish(self, mut object: Value) -> Result<Value, DecodeError> {
        if let Difference::Values(convert)
        | Difference::Fields(convert)
        | Difference::Json(convert) = self.difference
        {
            convert(&mut object)?;
            wire::normalize(builtin(), self.id, &mut object)?;
        }
        // Nearly every object has all its defaults, and normalizing costs more than looking.
        if self.set_defaults(&mut object) {
            wire::normalize(builtin(), self.id, &mut object)?;
        }
        if let Some(fields) = object.as_object_mut() {
            fields.insert("apiVersion".to_owned(), self.served.api_version().into());
            fields.insert("kind".to_owned(), (*self.served.kind).into());
        }
        super::to_storage_version(&mut object)?;
        Ok(object)
    }

    /// Returns whether any was missing.
    fn set_defaults(&self, object: &mut Value) -> bool {
        let before = fingerprint(object);
        crate::defaults::apply(self.id, object);
        fill::fill(&self.served, object);
        fingerprint(object) != before
    }
}

/// A hash of all but the managed fields, which have no defaults.
fn fingerprint(object: &Value) -> u64 {
    let mut hasher = foldhash::quality::FixedState::default().build_hasher();
    for (name, value) in object.as_object().into_iter().flatten() {
        match value {
            Value::Object(metadata) if name == "metadata" => {
                let others = metadata.iter().filter(|(key, _)| *key != "managedFields");
                others.for_each(|member| member.hash(&mut hasher));
            }
            value => (name, value).hash(&mut hasher),
        }
    }
    hasher.finish()
}

fn unreadable(api_version: &str, kind: &str) -> DecodeError {
    DecodeError::Value(format!(
        "no kind {kind:?} is registered for version {api_version:?}: rewrite the object with a kube-apiserver \
         that can read it and stores a newer version"
    ))
}

#[cfg(test)]
mod tests;

//! Pod template comparison, and the `pod-template-hash`.
//!
//! Kubernetes hashes a dump of its Go types, which differs between releases, so its controllers match a ReplicaSet by
//! the template itself, and so do these. The hash only has to be stable for a given template.

#[cfg(test)]
mod tests;

use k8s_openapi::api::core::v1::PodTemplateSpec;
use serde::Serialize;

/// The label that distinguishes the pods of different templates.
pub(crate) const HASH: &str = "pod-template-hash";
/// The alphabet of hashes. It has no vowels, so that they spell no words.
const LETTERS: &[u8; 27] = b"bcdfghjklmnpqrstvwxz2456789";

/// Whether two templates are equal apart from the hash label.
pub(crate) fn is_same(a: &PodTemplateSpec, b: &PodTemplateSpec) -> bool {
    a.spec == b.spec && metadata(a) == metadata(b)
}

fn metadata(
    template: &PodTemplateSpec,
) -> k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta {
    let mut metadata = template.metadata.clone().unwrap_or_default();
    let mut labels = metadata.labels.unwrap_or_default();
    labels.remove(HASH);
    metadata.labels = Some(labels);
    metadata.annotations = Some(metadata.annotations.unwrap_or_default());
    metadata
}

/// The hash of a value, for use in names. A different `collisions` gives a different hash.
pub(crate) fn hash(value: &impl Serialize, collisions: Option<i32>) -> String {
    let bytes = serde_json::to_vec(value).unwrap_or_default();
    let more = collisions.map(|count| count.to_le_bytes());
    let bytes = bytes.into_iter().chain(more.into_iter().flatten());
    // FNV-1a, of 32 bits.
    let hash = bytes.fold(0x811c_9dc5_u32, |hash, byte| {
        (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193)
    });
    encode(&hash.to_string())
}

/// Maps a string to the alphabet of hashes.
pub(crate) fn encode(text: &str) -> String {
    let letter = |byte: u8| char::from(LETTERS[usize::from(byte) % LETTERS.len()]);
    text.bytes().map(letter).collect()
}

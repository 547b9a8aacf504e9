//! OpenAPI descriptions of the built-in Kubernetes types and fields, as shown by `kubectl explain`.
//!
//! The build script extracts the texts from the `k8s-openapi` crate, so they are not checked into this repository. They
//! stay compressed in memory until an OpenAPI document is requested.

#[cfg(test)]
mod tests;

use std::collections::HashMap;

use api::openapi::Descriptions;
use flate2::read::DeflateDecoder;

const TABLE: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/descriptions"));

/// The type whose descriptions of `apiVersion` and `kind` are used for all kinds.
const COMMON: &str = "io.k8s.api.core.v1.Pod";

/// The descriptions of all built-in types, about 2 MB. Load them to build an OpenAPI document, then drop them.
#[derive(Debug)]
pub struct BuiltinDescriptions(HashMap<String, HashMap<String, String>>);

impl BuiltinDescriptions {
    /// Decompresses and parses the embedded table.
    ///
    /// # Panics
    /// The table is not what the build script wrote.
    #[must_use]
    #[expect(clippy::expect_used, reason = "the build script wrote it")]
    pub fn load() -> Self {
        let table = serde_json::from_reader(DeflateDecoder::new(TABLE));
        Self(table.expect("the embedded descriptions are valid"))
    }
}

impl Descriptions for BuiltinDescriptions {
    fn kind(&self, name: &str) -> Option<&str> {
        self.field(name, "")
    }

    fn field(&self, name: &str, field: &str) -> Option<&str> {
        let found = self.0.get(name).and_then(|of| of.get(field));
        // k8s-openapi has no separate types for lists.
        let found = found.or_else(|| match field {
            "apiVersion" | "kind" => self.0.get(COMMON)?.get(field),
            _ => None,
        });
        found.map(String::as_str)
    }
}

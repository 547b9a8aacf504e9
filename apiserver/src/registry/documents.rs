//! Lazily built OpenAPI v2 and v3 documents and large discovery documents. Extension API servers serve their own
//! documents, which are only listed here.

use std::collections::HashMap;

use api::openapi::{self, Descriptions, Source, Undescribed};
use api::resources::Resource;
use bytes::Bytes;
use descriptions::BuiltinDescriptions;
use parking_lot::Mutex;
use serde_json::Value;

use super::Served;

/// Documents by their names: `v2`, `v2.pb`, `index`, `api/v1`, `apis/apps/v1`, `discovery/…`.
#[derive(Debug, Default)]
pub struct Documents {
    cached: Mutex<HashMap<String, Bytes>>,
}

/// Calls a function with the inputs of the OpenAPI documents.
fn with<T>(
    served: &Served,
    descriptions: &dyn Descriptions,
    then: impl FnOnce(Source<'_>) -> T,
) -> T {
    let custom = |resource: &Resource| {
        let found = served.find(&resource.group, &resource.version, &resource.plural)?;
        let custom = found.custom.as_ref()?;
        openapi::published_schema(&custom.whole_version(), &custom.list_kind)
    };
    then(Source {
        registry: &served.registry,
        custom: &custom,
        descriptions,
    })
}

impl Documents {
    /// Returns the named document, building it on first use.
    pub fn get(&self, name: &str, make: impl FnOnce() -> Option<Vec<u8>>) -> Option<Bytes> {
        // Concurrent requests wait for the lock instead of building the document twice.
        let mut cached = self.cached.lock();
        if let Some(found) = cached.get(name) {
            return Some(found.clone());
        }
        let document = Bytes::from(make()?);
        cached.insert(name.to_owned(), document.clone());
        Some(document)
    }

    /// Returns the OpenAPI v3 document of a group version.
    pub(crate) fn v3(&self, served: &Served, group: &str, version: &str) -> Option<Bytes> {
        self.get(&openapi::path(group, version), || {
            let make = |source: Source<'_>| openapi::group_version(source, group, version);
            Some(
                with(served, &BuiltinDescriptions::load(), make)?
                    .to_string()
                    .into_bytes(),
            )
        })
    }

    /// Returns the OpenAPI v3 index, including aggregated APIs.
    pub fn index(&self, served: &Served) -> Option<Bytes> {
        let own = self.get("index", || Some(index(served).to_string().into_bytes()))?;
        served.merged.get("index", || {
            let mut index: Value = serde_json::from_slice(&own).ok()?;
            for route in &served.routes {
                if let Some(entry) = &route.open_api {
                    let path = openapi::path(&route.api.group, &route.api.version);
                    index["paths"][path] = entry.clone();
                }
            }
            Some(index.to_string().into_bytes())
        })
    }

    /// Returns the OpenAPI v2 document as JSON.
    pub fn v2(&self, served: &Served) -> Option<Bytes> {
        self.get("v2", || {
            Some(
                with(served, &BuiltinDescriptions::load(), openapi::v2)
                    .to_string()
                    .into_bytes(),
            )
        })
    }

    /// Returns the OpenAPI v2 document as protobuf.
    pub(crate) fn v2_protobuf(&self, served: &Served) -> Option<Bytes> {
        self.get("v2.pb", || {
            Some(openapi::v2_protobuf(&with(
                served,
                &BuiltinDescriptions::load(),
                openapi::v2,
            )))
        })
    }
}

fn index(served: &Served) -> Value {
    let versions = served.registry.groups().iter().flat_map(|group| {
        let name = &group.name;
        group
            .versions
            .iter()
            .map(move |version| (&**name, &*version.name))
    });
    let known: Vec<(String, String)> = versions
        .map(|(group, version)| {
            let make = |source: Source<'_>| openapi::fingerprint(source, group, version);
            (
                openapi::path(group, version),
                with(served, &Undescribed, make),
            )
        })
        .collect();
    openapi::index(
        known
            .iter()
            .map(|(path, hash)| (path.as_str(), hash.as_str())),
    )
}

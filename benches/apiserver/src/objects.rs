//! The benchmark's CRD and custom resources, and scanners that check responses without parsing them.

#[cfg(test)]
mod tests;

use anyhow::Context as _;
use bytes::Bytes;
use http::Method;
use memchr::memmem;
use serde_json::{Value, json};

use crate::client::Call;

/// The collection.
pub const COLLECTION: &str = "/apis/bench.pintle.dev/v1/namespaces/default/widgets";
/// Of so many objects, one carries the label that is selected by.
pub const GROUPS: u64 = 100;
/// Bytes of an object's text, with which it is 0.9 kB as it is answered.
const TEXT: usize = 256;

/// Makes the kind known.
pub fn definition() -> Call {
    let text = json!({"type": "string"});
    let spec = json!({
        "type": "object",
        "properties": {
            "size": {"type": "integer", "minimum": 0},
            "text": text,
            "parts": {"type": "array", "items": {"type": "object", "properties": {"name": text, "port": {"type": "integer"}}}},
        },
    });
    let schema = json!({"type": "object", "properties": {"spec": spec}});
    let body = json!({
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": "widgets.bench.pintle.dev"},
        "spec": {
            "group": "bench.pintle.dev",
            "scope": "Namespaced",
            "names": {"plural": "widgets", "singular": "widget", "kind": "Widget", "listKind": "WidgetList"},
            "versions": [{"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": schema}}],
        },
    });
    let path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
    Call::json(Method::POST, path, body.to_string())
}

/// The `number`th object's name; all are equally long.
pub fn name(number: u64) -> String {
    format!("w-{number:06}")
}

/// Where the `number`th object is.
pub fn path(number: u64) -> String {
    format!("{COLLECTION}/{}", name(number))
}

/// The `number`th object, of `version` where it is to replace one.
pub fn body(number: u64, version: Option<&str>, size: u64) -> Bytes {
    let group = number % GROUPS;
    let mut metadata = json!({
        "name": name(number),
        "namespace": "default",
        "labels": {"app": "load", "group": format!("g{group}")},
    });
    if let Some(version) = version {
        metadata["resourceVersion"] = version.into();
    }
    let parts = json!([{"name": "first", "port": 80}, {"name": "second", "port": 443}]);
    let text: String = ('a'..='z')
        .cycle()
        .skip(number as usize % 26)
        .take(TEXT)
        .collect();
    let body = json!({
        "apiVersion": "bench.pintle.dev/v1",
        "kind": "Widget",
        "metadata": metadata,
        "spec": {"size": size, "text": text, "parts": parts},
    });
    body.to_string().into()
}

/// A merge patch of the `number`th object.
pub fn patch(number: u64, size: u64) -> Call {
    let body = json!({"spec": {"size": size}}).to_string();
    Call {
        method: Method::PATCH,
        path: path(number),
        body: Some(("application/merge-patch+json", body.into())),
    }
}

/// How many objects a list holds.
pub fn count(list: &[u8]) -> usize {
    memmem::find_iter(list, br#""uid":""#).count()
}

/// The text that follows `key` for the first time, up to the next quotation mark.
pub fn text_after<'a>(body: &'a [u8], key: &str) -> Option<&'a str> {
    let start = memmem::find(body, key.as_bytes())? + key.len();
    let rest = &body[start..];
    let end = memchr::memchr(b'"', rest)?;
    std::str::from_utf8(&rest[..end]).ok()
}

/// The number of the object that an event tells of.
pub fn number_in(event: &[u8]) -> Option<u64> {
    text_after(event, r#""name":"w-"#)?.parse().ok()
}

/// The list's own resource version, and each object's in the order of names.
///
/// # Errors
/// It is no list.
pub fn versions(list: &[u8]) -> anyhow::Result<(String, Vec<String>)> {
    let list: Value = serde_json::from_slice(list)?;
    let version = |object: &Value| {
        let text = object["metadata"]["resourceVersion"].as_str();
        text.map(str::to_owned).context("no resourceVersion")
    };
    let items = list["items"].as_array().context("no items")?;
    let all = items.iter().map(version).collect::<anyhow::Result<_>>()?;
    Ok((version(&list)?, all))
}

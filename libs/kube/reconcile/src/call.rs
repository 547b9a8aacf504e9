//! Untyped API requests (get, list, create, update, delete) on JSON values, so that unknown fields are preserved.

#[cfg(test)]
mod tests;

use std::time::Duration;

use http::header::{ACCEPT, CONTENT_TYPE};
use http::{Method, Request};
use kube::Client;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};

use crate::resource::Resource;
use crate::{Error, decode};

/// Attempts of an update that keeps conflicting; as in client-go's `DefaultRetry`.
const TRIES: usize = 5;
/// Objects in one page of a list.
const PAGE: u32 = 500;
/// For callers that keep little of each object. As a JSON value, a pod takes over 100 kB.
const SMALL_PAGE: u32 = 50;
const JSON: &str = "application/json";
const MERGE_PATCH: &str = "application/merge-patch+json";
const METADATA: &str =
    "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1,application/json";
const METADATA_LIST: &str =
    "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json";
/// The characters that are escaped in a path segment.
const SEGMENT: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~')
    .remove(b':');

impl Resource {
    /// The path of its collection; `namespace` is left out where the resource has none or all are meant.
    #[must_use]
    pub fn collection(&self, namespace: &str) -> String {
        let root = if self.group.is_empty() {
            format!("/api/{}", self.version)
        } else {
            format!("/apis/{}/{}", self.group, self.version)
        };
        if self.namespaced && !namespace.is_empty() {
            let namespace = utf8_percent_encode(namespace, SEGMENT);
            format!("{root}/namespaces/{namespace}/{}", self.plural)
        } else {
            format!("{root}/{}", self.plural)
        }
    }

    /// The path of one of its objects.
    #[must_use]
    pub fn object(&self, namespace: &str, name: &str) -> String {
        let name = utf8_percent_encode(name, SEGMENT);
        format!("{}/{name}", self.collection(namespace))
    }
}

/// The `propagationPolicy` of a deletion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Propagation {
    /// Dependents are garbage collected after the owner is deleted.
    Background,
    /// Dependents are deleted before the owner.
    Foreground,
    /// Dependents are kept.
    Orphan,
}

impl Propagation {
    fn name(self) -> &'static str {
        match self {
            Self::Background => "Background",
            Self::Foreground => "Foreground",
            Self::Orphan => "Orphan",
        }
    }
}

/// Builds a `DeleteOptions` body with preconditions. An empty `resource_version` is not checked.
#[must_use]
pub fn delete_options(propagation: Propagation, uid: &str, resource_version: &str) -> Value {
    let mut options = json!({
        "apiVersion": "v1",
        "kind": "DeleteOptions",
        "propagationPolicy": propagation.name(),
    });
    let mut conditions = serde_json::Map::new();
    for (key, value) in [("uid", uid), ("resourceVersion", resource_version)] {
        if !value.is_empty() {
            conditions.insert(key.to_owned(), value.into());
        }
    }
    if !conditions.is_empty() {
        options["preconditions"] = conditions.into();
    }
    options
}

/// Gets an object or any other JSON document.
///
/// # Errors
///
/// If the request fails.
pub async fn get(client: &Client, path: &str) -> Result<Value, Error> {
    send(client, Method::GET, path, JSON, None).await
}

/// Reads one object of a collection by a list with a field selector, for callers whose role allows `list` but not
/// `get`. `None` if it does not exist.
///
/// # Errors
///
/// As [`get`].
pub async fn find(client: &Client, collection: &str, name: &str) -> Result<Option<Value>, Error> {
    let name = utf8_percent_encode(name, SEGMENT);
    let path = format!("{collection}?fieldSelector=metadata.name%3D{name}");
    let text = fetch(client, Method::GET, &path, JSON, None).await?;
    let malformed = |error| undecodable(&path, &error);
    let page: decode::Page<'_> = serde_json::from_str(&text).map_err(malformed)?;
    let item = page.items.unwrap_or_default().pop();
    item.map(|item| decode::value(item.get()).map_err(malformed))
        .transpose()
}

/// Limits the time of one or more requests.
///
/// # Errors
///
/// Those of `requests`, or one for which [`Error::is_timeout`] holds.
pub async fn within<T, E: Into<Error>>(
    limit: Duration,
    requests: impl Future<Output = Result<T, E>>,
) -> Result<T, Error> {
    match tokio::time::timeout(limit, requests).await {
        Ok(result) => result.map_err(Into::into),
        Err(_) => Err(Error::timeout(limit)),
    }
}

/// Reads the metadata of an object.
///
/// # Errors
///
/// As [`get`].
pub async fn get_metadata(client: &Client, path: &str) -> Result<Value, Error> {
    send(client, Method::GET, path, METADATA, None).await
}

/// Reads a collection, page by page. A page that has expired ends in an error; the caller tries again. Of an
/// object that is nested too deeply, only the metadata is returned.
///
/// # Errors
///
/// As [`get`].
pub async fn list(client: &Client, path: &str) -> Result<Vec<Value>, Error> {
    let mut items = Vec::new();
    pages(client, path, JSON, PAGE, |page| items.extend(page)).await?;
    Ok(items)
}

/// As [`list`], holding one page at a time.
///
/// # Errors
///
/// As [`get`].
pub async fn for_each_page(
    client: &Client,
    path: &str,
    visit: impl FnMut(Vec<Value>),
) -> Result<(), Error> {
    pages(client, path, JSON, SMALL_PAGE, visit).await
}

/// As [`list`], with metadata only.
///
/// # Errors
///
/// As [`get`].
pub async fn list_metadata(client: &Client, path: &str) -> Result<Vec<Value>, Error> {
    let mut items = Vec::new();
    pages(client, path, METADATA_LIST, PAGE, |page| items.extend(page)).await?;
    Ok(items)
}

/// As [`list_metadata`], with only these members of the metadata.
///
/// # Errors
///
/// As [`get`].
pub async fn list_metadata_members(
    client: &Client,
    path: &str,
    members: &[&str],
) -> Result<Vec<Value>, Error> {
    let mut items = Vec::new();
    let collect = |page: Vec<Value>| {
        for mut object in page {
            if let Some(Value::Object(metadata)) = object.get_mut("metadata") {
                metadata.retain(|name, _| members.contains(&name.as_str()));
            }
            items.push(object);
        }
    };
    pages(client, path, METADATA_LIST, SMALL_PAGE, collect).await?;
    Ok(items)
}

/// Creates an object in a collection.
///
/// # Errors
///
/// As [`get`]; see [`Error::is_already_exists`] and [`Error::is_namespace_terminating`].
pub async fn create(client: &Client, path: &str, object: &Value) -> Result<Value, Error> {
    send(client, Method::POST, path, JSON, Some(object)).await
}

/// As [`create`], without decoding the response.
///
/// # Errors
///
/// As [`get`].
pub async fn submit(client: &Client, path: &str, object: &Value) -> Result<(), Error> {
    fetch(client, Method::POST, path, JSON, Some(object)).await?;
    Ok(())
}

/// Replaces an object or a subresource.
///
/// # Errors
///
/// As [`get`]; see [`Error::is_conflict`].
pub async fn replace(client: &Client, path: &str, object: &Value) -> Result<Value, Error> {
    send(client, Method::PUT, path, JSON, Some(object)).await
}

/// Deletes an object or a collection.
///
/// # Errors
///
/// As [`get`].
pub async fn delete(client: &Client, path: &str, options: &Value) -> Result<Value, Error> {
    send(client, Method::DELETE, path, JSON, Some(options)).await
}

/// Deletes a collection without keeping the response, which lists all its objects.
///
/// # Errors
///
/// As [`get`].
pub async fn delete_collection(client: &Client, path: &str, options: &Value) -> Result<(), Error> {
    let request = build_request(Method::DELETE, path, METADATA_LIST, Some(options))?;
    let response = client.request_stream(request).await?;
    let discarded = futures::io::copy_buf(response, &mut futures::io::sink()).await;
    discarded.map_err(kube::Error::ReadEvents)?;
    Ok(())
}

/// Read-modify-write of an object, retried on conflict. `change` returns whether there is anything to write; its error
/// aborts the edit. `None` if the object does not exist.
///
/// # Errors
///
/// As [`get`], or those of `change`.
pub async fn edit(
    client: &Client,
    path: &str,
    change: impl FnMut(&mut Value) -> Result<bool, Error>,
) -> Result<Option<Value>, Error> {
    edit_at(client, path, path, change).await
}

/// As [`edit`], but reads `path` and writes its subresource `target`.
///
/// # Errors
///
/// As [`edit`].
pub async fn edit_at(
    client: &Client,
    path: &str,
    target: &str,
    mut change: impl FnMut(&mut Value) -> Result<bool, Error>,
) -> Result<Option<Value>, Error> {
    let mut tries = 0;
    loop {
        tries += 1;
        let mut object = match get(client, path).await {
            Ok(object) => object,
            Err(error) if error.is_not_found() => return Ok(None),
            Err(error) => return Err(error),
        };
        if !change(&mut object)? {
            return Ok(Some(object));
        }
        match replace(client, target, &object).await {
            Ok(object) => return Ok(Some(object)),
            Err(error) if error.is_not_found() => return Ok(None),
            Err(error) if error.is_conflict() && tries < TRIES => {}
            Err(error) => return Err(error),
        }
    }
}

/// As [`edit`], for changes of `ownerReferences` and `finalizers`. It reads and patches only the metadata, so it
/// also works on an object whose content cannot be decoded.
///
/// # Errors
///
/// As [`get`].
pub async fn edit_ownership(
    client: &Client,
    path: &str,
    mut change: impl FnMut(&mut Value) -> bool,
) -> Result<(), Error> {
    let mut tries = 0;
    loop {
        tries += 1;
        let mut object = match get_metadata(client, path).await {
            Err(error) if error.is_not_found() => return Ok(()),
            other => other?,
        };
        if !change(&mut object) {
            return Ok(());
        }
        let metadata = &object["metadata"];
        let patch = json!({"metadata": {
            "resourceVersion": metadata["resourceVersion"],
            "ownerReferences": metadata["ownerReferences"],
            "finalizers": metadata["finalizers"],
        }});
        match fetch(client, Method::PATCH, path, METADATA, Some(&patch)).await {
            Err(error) if error.is_conflict() && tries < TRIES => {}
            Err(error) if !error.is_not_found() => return Err(error),
            Ok(_) | Err(_) => return Ok(()),
        }
    }
}

async fn pages(
    client: &Client,
    path: &str,
    accept: &str,
    limit: u32,
    mut visit: impl FnMut(Vec<Value>),
) -> Result<(), Error> {
    let mut next = String::new();
    let separator = if path.contains('?') { '&' } else { '?' };
    loop {
        let mut page = format!("{path}{separator}limit={limit}");
        if !next.is_empty() {
            let next = utf8_percent_encode(&next, NON_ALPHANUMERIC);
            page.push_str(&format!("&continue={next}"));
        }
        let mut list = send(client, Method::GET, &page, accept, None).await?;
        if let Some(Value::Array(found)) = list.get_mut("items").map(Value::take) {
            visit(found);
        }
        next = text(&list, "/metadata/continue").to_owned();
        if next.is_empty() {
            return Ok(());
        }
    }
}

async fn send(
    client: &Client,
    method: Method,
    path: &str,
    accept: &str,
    body: Option<&Value>,
) -> Result<Value, Error> {
    let is_delete = method == Method::DELETE;
    let text = fetch(client, method, path, accept, body).await?;
    let error = match decode::value(&text) {
        Ok(value) => return Ok(value),
        Err(error) => error,
    };
    let reduced = match serde_json::from_str(&text) {
        Ok(decode::Page {
            metadata,
            items: Some(items),
        }) => {
            let items = items.iter().map(|item| list_item(path, item.get()));
            let items: Result<Vec<Value>, _> = items.collect();
            items.map(|items| json!({"metadata": metadata, "items": items}))
        }
        // The deletion has succeeded, whatever the object held.
        _ if is_delete => decode::metadata_only(&text),
        _ => Err(error),
    };
    reduced.map_err(|error| undecodable(path, &error))
}

/// An item of a list, or its metadata if the whole cannot be decoded.
fn list_item(path: &str, item: &str) -> Result<Value, serde_json::Error> {
    decode::value(item).or_else(|error| {
        let object = decode::metadata_only(item)?;
        let name = text(&object, "/metadata/name");
        tracing::warn!(path, name, %error, "failed to decode an object, using only its metadata");
        Ok(object)
    })
}

fn undecodable(path: &str, error: &serde_json::Error) -> Error {
    Error::Malformed(format!(
        "failed to decode {path}: {:.200}",
        error.to_string()
    ))
}

/// Sends a request and returns the body of its response.
async fn fetch(
    client: &Client,
    method: Method,
    path: &str,
    accept: &str,
    body: Option<&Value>,
) -> Result<String, Error> {
    let request = build_request(method, path, accept, body)?;
    Ok(client.request_text(request).await?)
}

fn build_request(
    method: Method,
    path: &str,
    accept: &str,
    body: Option<&Value>,
) -> Result<Request<Vec<u8>>, Error> {
    let content_type = if method == Method::PATCH {
        MERGE_PATCH
    } else {
        JSON
    };
    let mut request = Request::builder()
        .method(method)
        .uri(path)
        .header(ACCEPT, accept);
    let mut bytes = Vec::new();
    if let Some(body) = body {
        request = request.header(CONTENT_TYPE, content_type);
        bytes.reserve(1024);
        serde_json::to_writer(&mut bytes, body).expect("a tree can be written to memory");
    }
    request.body(bytes).map_err(|source| Error::Request {
        path: path.to_owned(),
        source,
    })
}

/// The text at a JSON pointer; empty where there is none.
#[must_use]
pub fn text<'a>(object: &'a Value, pointer: &str) -> &'a str {
    object
        .pointer(pointer)
        .and_then(Value::as_str)
        .unwrap_or_default()
}

/// The array at a JSON pointer; empty where there is none.
#[must_use]
pub fn array<'a>(object: &'a Value, pointer: &str) -> &'a [Value] {
    object
        .pointer(pointer)
        .and_then(Value::as_array)
        .map_or(&[], Vec::as_slice)
}

/// Whether an object is being deleted.
#[must_use]
pub fn is_deleting(object: &Value) -> bool {
    !text(object, "/metadata/deletionTimestamp").is_empty()
}

//! Requests and responses of the v2 keys API.

use http::{Method, StatusCode};
use serde::Deserialize;
use serde_json::value::RawValue;

use super::json::or_default;
use super::{Action, Error, HttpResponse};

/// The options of `set` and related commands.
#[derive(Clone, Debug, Default)]
pub(crate) struct Set {
    /// The value; `None` creates a directory.
    pub(crate) value: Option<Vec<u8>>,
    /// The TTL in seconds; below 1 means none.
    pub(crate) ttl: i64,
    /// The required current value; empty matches any.
    pub(crate) prev_value: Vec<u8>,
    /// The required modified index; 0 matches any.
    pub(crate) prev_index: u64,
    /// Whether the key must exist, or must not.
    pub(crate) prev_exist: Option<bool>,
}

/// The options of a deletion.
#[derive(Clone, Debug, Default)]
pub(crate) struct Delete {
    /// The required current value; empty matches any.
    pub(crate) prev_value: Vec<u8>,
    /// The required modified index; 0 matches any.
    pub(crate) prev_index: u64,
    /// Allows deleting an empty directory.
    pub(crate) dir: bool,
    /// Allows deleting a directory with its contents.
    pub(crate) recursive: bool,
}

/// Reads a key or a directory.
pub(crate) fn get(key: &[u8], recursive: bool, sorted: bool, quorum: bool) -> Action {
    Action::key(Method::GET, key)
        .with("recursive", recursive.to_string())
        .with("sorted", sorted.to_string())
        .with("quorum", quorum.to_string())
}

/// Writes a key, or makes a directory.
pub(crate) fn set(key: &[u8], set: &Set) -> Action {
    let mut action = Action::key(Method::PUT, key);
    let mut form = ttl_field(set.ttl);
    match &set.value {
        None => action = action.with("dir", "true"),
        Some(value) => {
            if !set.prev_value.is_empty() {
                action = action.with("prevValue", set.prev_value.clone());
            }
            form.push(("value", value.clone()));
        }
    }
    if set.prev_index != 0 {
        action = action.with("prevIndex", set.prev_index.to_string());
    }
    if let Some(exists) = set.prev_exist {
        action = action.with("prevExist", exists.to_string());
    }
    let action = action.form(&form);
    match set.prev_exist {
        Some(false) => action.once(),
        Some(true) | None => action,
    }
}

/// Creates an in-order key in a directory.
pub(crate) fn create_in_order(dir: &[u8], value: &[u8], ttl: i64) -> Action {
    let mut form = ttl_field(ttl);
    form.push(("value", value.to_vec()));
    Action::key(Method::POST, dir).form(&form)
}

/// Removes a key or a directory.
pub(crate) fn delete(key: &[u8], delete: &Delete) -> Action {
    let mut action = Action::key(Method::DELETE, key).empty_form();
    if !delete.prev_value.is_empty() {
        action = action.with("prevValue", delete.prev_value.clone());
    }
    if delete.prev_index != 0 {
        action = action.with("prevIndex", delete.prev_index.to_string());
    }
    for (name, is_set) in [("dir", delete.dir), ("recursive", delete.recursive)] {
        if is_set {
            action = action.with(name, "true");
        }
    }
    action.once()
}

/// Waits for the first change at `index` or later; at 0 for the next one.
pub(crate) fn wait(key: &[u8], recursive: bool, index: u64) -> Action {
    Action::key(Method::GET, key)
        .with("wait", "true")
        .with("waitIndex", index.to_string())
        .with("recursive", recursive.to_string())
        .wait()
}

/// Encodes a TTL as a form field. As in Go, it passes through 64-bit nanoseconds.
fn ttl_field(ttl: i64) -> Vec<(&'static str, Vec<u8>)> {
    const SECOND: i64 = 1_000_000_000;
    let nanos = ttl.wrapping_mul(SECOND);
    match nanos > 0 {
        true => vec![("ttl", (nanos / SECOND).to_string().into_bytes())],
        false => Vec::new(),
    }
}

/// One key or directory.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Node {
    #[serde(deserialize_with = "or_default")]
    pub(crate) key: String,
    #[serde(deserialize_with = "or_default")]
    pub(crate) dir: bool,
    #[serde(deserialize_with = "or_default")]
    pub(crate) value: String,
    /// A directory's children, if requested.
    #[serde(skip)]
    pub(crate) nodes: Option<Vec<Node>>,
    /// Their text, since the parser's own limit on nesting ends at 63 directories.
    #[serde(rename = "nodes")]
    children: Option<Vec<Box<RawValue>>>,
    #[serde(deserialize_with = "or_default")]
    pub(crate) created_index: u64,
    #[serde(deserialize_with = "or_default")]
    pub(crate) modified_index: u64,
    /// The expiration time, in RFC 3339.
    pub(crate) expiration: Option<String>,
    /// The remaining time to live, in seconds.
    #[serde(deserialize_with = "or_default")]
    pub(crate) ttl: i64,
}

impl Node {
    /// Decodes the descendants, of which there may be `levels`.
    fn expand(&mut self, levels: usize) -> Result<(), Error> {
        let Some(children) = self.children.take() else {
            return Ok(());
        };
        let deep = || Error::other("the directories are nested more than 512 deep");
        let levels = levels.checked_sub(1).ok_or_else(deep)?;
        let nodes = children
            .into_iter()
            .map(|it| serde_json::from_str::<Self>(it.get()));
        let nodes: Result<_, _> = nodes.collect();
        let nodes: &mut Vec<Self> = self.nodes.insert(nodes.map_err(|_| Error::invalid_json())?);
        nodes.iter_mut().try_for_each(|it| it.expand(levels))
    }
}

/// A response of the keys API.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Response {
    /// The operation: `get`, `set`, `expire`, …
    #[serde(default, deserialize_with = "or_default")]
    pub(crate) action: String,
    pub(crate) node: Node,
    /// The node before the change.
    #[serde(default)]
    pub(crate) prev_node: Option<Node>,
    /// The store's current index.
    #[serde(skip)]
    pub(crate) index: u64,
}

/// Decodes a response of the keys API.
pub(crate) fn response(http_response: &HttpResponse) -> Result<Response, Error> {
    if !matches!(http_response.status, StatusCode::OK | StatusCode::CREATED) {
        let rejection = serde_json::from_slice(&http_response.body);
        return Err(rejection.map_or_else(|_| Error::invalid_json(), Error::Rejected));
    }
    if http_response.body.is_empty() {
        return Err(Error::Empty);
    }
    let response = serde_json::from_slice(&http_response.body);
    let mut response: Response = response.map_err(|_| Error::invalid_json())?;
    response.node.expand(512)?;
    let index = http_response.headers.get("x-etcd-index");
    if let Some(index) = index.filter(|index| !index.is_empty()) {
        let number = gocompat::strconv::parse_uint(index.as_bytes(), 10);
        response.index = number.map_err(|error| Error::Other(error.to_string()))?;
    }
    Ok(response)
}

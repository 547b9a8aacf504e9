//! Copies the keys of the v2 API, which are in no snapshot of etcd and in no v3 watch.
//!
//! The target's tree is made equal to the source's: once before the switch, and once more while the clients wait. No
//! request can set an index, so the seed starts the target's far above the source's. A client's old index then fails its
//! comparison or watch, and in-order keys keep ascending.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::{StreamExt as _, TryStreamExt as _, stream};
use http::header::CONTENT_TYPE;
use http::{HeaderValue, Method};
use serde_json::{Value, json};
use tokio::time::timeout;

use super::cluster::CONCURRENCY;
use super::error::{Error, Result};
use crate::client::{self, Client, HttpRequest};
use crate::v2::client::keys::{self, Delete, Node, Set};
use crate::v2::client::{Action, HttpResponse};

/// More changes than the source can make during a migration.
pub(super) const INDEX_GAP: u64 = 1_000_000_000;
const TIMEOUT: Duration = Duration::from_secs(15);

/// A key, and the request that changes it.
type Write = (String, Action);

/// The v2 API of one member.
pub(super) struct Api<'a> {
    pub(super) client: &'a Client,
    pub(super) endpoint: &'a str,
}

/// The keys and directories at one index. Of the hidden ones, whose name begins with `_`, it has those that were asked for.
#[derive(Default)]
pub(super) struct Tree {
    pub(super) index: u64,
    nodes: BTreeMap<String, Node>,
    hidden: Vec<String>,
}

impl Tree {
    /// A warning, if a hidden key that was asked for does not exist.
    pub(super) fn unmatched(&self) -> Option<String> {
        let is_missing = |key: &&String| *key != "/" && !self.nodes.contains_key(*key);
        let keys = Vec::from_iter(self.hidden.iter().filter(is_missing));
        (!keys.is_empty())
            .then(|| format!("Warning: the source lacks {keys:?} of --hidden-v2-keys."))
    }

    /// Whether a hidden key is read with this tree.
    pub(super) fn covers(&self, key: &str) -> bool {
        let mut rests = self.hidden.iter().filter_map(|it| key.strip_prefix(it));
        rests.any(|it| it.is_empty() || (it.starts_with('/') && !it.contains("/_")))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.nodes.is_empty()
    }

    /// A key that has been written since `earlier`.
    pub(super) fn written_since(&self, earlier: &Self) -> Option<&str> {
        let mut nodes = self.nodes.iter();
        let written = nodes.find(|(_, node)| node.modified_index > earlier.index);
        written.map(|(key, _)| key.as_str())
    }

    /// A key that `copy` lacks.
    pub(super) fn missing_in(&self, copy: &Self) -> Option<&str> {
        let mut keys = self.nodes.keys().map(String::as_str);
        keys.find(|key| !copy.nodes.contains_key(*key))
    }

    /// Whether it has this key, and of the same kind.
    fn has(&self, key: &str, is_directory: bool) -> bool {
        self.nodes.get(key).is_some_and(|it| it.dir == is_directory)
    }

    /// The writes that make `present` equal to this tree. Those of one batch may run at once.
    fn changes(&self, present: &Self) -> Vec<Vec<Write>> {
        let mut batches: BTreeMap<usize, Vec<Write>> = BTreeMap::new();
        for (key, node) in &present.nodes {
            let parent = key.rsplit_once('/').map_or("", |(parent, _)| parent);
            if !self.has(key, node.dir) && (parent.is_empty() || self.has(parent, true)) {
                let all = Delete {
                    recursive: true,
                    ..Delete::default()
                };
                let deletion = keys::delete(key.as_bytes(), &all);
                batches.entry(0).or_default().push((key.clone(), deletion));
            }
        }
        for (key, node) in &self.nodes {
            let old = present.nodes.get(key).filter(|old| old.dir == node.dir);
            let expires = node.expiration.is_some();
            if !expires && old.is_some_and(|it| it.value == node.value && it.expiration.is_none()) {
                continue;
            }
            let set = Set {
                value: (!node.dir).then(|| node.value.clone().into_bytes()),
                // The source rounds up, so no key ends early.
                ttl: if expires { node.ttl.max(1) } else { 0 },
                prev_exist: (node.dir && old.is_some()).then_some(true),
                ..Set::default()
            };
            // A directory comes before its content, which would create it without its TTL.
            let depth = node.dir.then(|| key.matches('/').count());
            let batch = batches.entry(depth.unwrap_or(usize::MAX)).or_default();
            batch.push((key.clone(), keys::set(key.as_bytes(), &set)));
        }
        batches.into_values().collect()
    }
}

impl Api<'_> {
    /// Reads the source's tree; `None` if v2 is not served. Fails if something cannot be copied.
    pub(super) async fn read_source(&self, hidden: &[String]) -> Result<Option<Tree>> {
        if self.has_authentication().await? {
            return Err(Error::V2Keys(
                "the source has v2 authentication, whose passwords cannot be read".to_owned(),
            ));
        }
        let tree = self.read(hidden).await?;
        let mut keys = tree.iter().flat_map(|tree| tree.nodes.keys());
        if let Some(key) = keys.find(|key| key.contains(char::REPLACEMENT_CHARACTER)) {
            return Err(Error::V2Keys(format!("the name {key:?} is not UTF-8")));
        }
        Ok(tree)
    }

    async fn read(&self, hidden: &[String]) -> Result<Option<Tree>> {
        let response = self.act(&keys::get(b"/", true, false, true)).await?;
        if response.is_unrouted() {
            return Ok(None);
        }
        let listing = keys::response(&response).map_err(|why| self.failed(&why))?;
        let mut tree = Tree {
            index: listing.index,
            nodes: BTreeMap::new(),
            hidden: hidden.to_vec(),
        };
        let mut rest = listing.node.nodes.unwrap_or_default();
        for key in hidden {
            let response = self
                .act(&keys::get(key.as_bytes(), true, false, true))
                .await?;
            match keys::response(&response) {
                Ok(found) => rest.push(found.node),
                Err(why) if why.is_key_not_found() => {}
                Err(why) => return Err(self.failed(&format_args!("{key:?}: {why}"))),
            }
        }
        while let Some(mut node) = rest.pop() {
            rest.extend(node.nodes.take().into_iter().flatten());
            tree.nodes.insert(node.key.clone(), node);
        }
        Ok(Some(tree))
    }

    /// Makes the target's tree equal to `wanted`, and returns it.
    pub(super) async fn write(&self, wanted: &Tree) -> Result<Tree> {
        loop {
            let present = match self.read(&wanted.hidden).await? {
                Some(present) if present.index >= INDEX_GAP => present,
                _ if wanted.is_empty() => return Ok(Tree::default()),
                Some(_) => return Err(Error::V2Index),
                None => return Err(Error::V2NotServed(self.endpoint.to_owned())),
            };
            if self.apply(wanted.changes(&present)).await? {
                return Ok(self.read(&wanted.hidden).await?.unwrap_or_default());
            }
        }
    }

    /// Refuses all further clients, which the alarm does not: turns v2's authentication on, with no rights for guests. A
    /// client that has bypassed the gateways then loses its lock here, before another gets it at the target.
    pub(super) async fn fence(&self, password: &str) -> Result<()> {
        let guest = json!({"role": "guest", "permissions": {"kv": {"read": [], "write": []}}});
        for (method, path, body) in [
            (Method::DELETE, "/v2/auth/roles/guest", None),
            (Method::PUT, "/v2/auth/roles/guest", Some(guest)),
            (
                Method::PUT,
                "/v2/auth/users/root",
                Some(json!({"user": "root", "password": password})),
            ),
            (Method::PUT, "/v2/auth/enable", None),
        ] {
            let mut request = client::get(path);
            *request.method_mut() = method;
            *request.body_mut() = body.map(|it| it.to_string().into()).unwrap_or_default();
            let kind = HeaderValue::from_static("application/json");
            request.headers_mut().insert(CONTENT_TYPE, kind);
            // A step fails if it is repeated, so only the outcome counts.
            self.send(request).await?;
        }
        match self.read(&[]).await {
            Err(_) if self.has_authentication().await? => Ok(()),
            _ => Err(self.failed(&"it still serves guests")),
        }
    }

    pub(super) async fn is_served(&self) -> bool {
        let auth = self.send(client::get("/v2/auth/enable")).await;
        auth.is_ok_and(|it| {
            it.json::<Value>()
                .is_ok_and(|it| it["enabled"].is_boolean())
        })
    }

    async fn has_authentication(&self) -> Result<bool> {
        let auth = self.send(client::get("/v2/auth/enable")).await?;
        Ok(auth.json::<Value>().unwrap_or_default()["enabled"] == true)
    }

    /// The clients that wait for a change.
    pub(super) async fn watchers(&self) -> Result<u64> {
        let stats = self.send(client::get("/v2/stats/store")).await?;
        let stats: Value = stats.json().unwrap_or_default();
        Ok(stats["watchers"].as_u64().unwrap_or(0))
    }

    /// Returns false if a key has expired since it was listed.
    async fn apply(&self, batches: Vec<Vec<Write>>) -> Result<bool> {
        let write = async |(key, action): Write| match keys::response(&self.act(&action).await?) {
            Ok(_) => Ok(true),
            Err(why) if why.is_key_not_found() => Ok(false),
            Err(why) => Err(self.failed(&format_args!("{key:?}: {why}"))),
        };
        for batch in batches {
            let writes = stream::iter(batch).map(write).buffer_unordered(CONCURRENCY);
            if writes.try_collect::<Vec<_>>().await?.contains(&false) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    async fn act(&self, action: &Action) -> Result<HttpResponse> {
        let request = action.bare().map_err(|why| self.failed(&why))?;
        self.send(request).await
    }

    async fn send(&self, request: HttpRequest) -> Result<HttpResponse> {
        let answer = timeout(TIMEOUT, self.client.http(self.endpoint, request)).await;
        let answer = answer.map_err(|_| self.failed(&"it does not answer"))?;
        Ok(answer.map_err(|why| self.failed(&why))?.into())
    }

    fn failed(&self, why: &dyn std::fmt::Display) -> Error {
        Error::V2Call(self.endpoint.to_owned(), why.to_string())
    }
}

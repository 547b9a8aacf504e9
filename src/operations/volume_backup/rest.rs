//! restic's REST protocol, version 2, for one repository. The files get restic's default layout, so that restic also
//! reads them directly.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use http::header::{CONTENT_TYPE, HeaderValue, RANGE};
use http::{Method, Request, Response, StatusCode};
use parking_lot::Mutex;
use serde_json::json;
use sha2::{Digest as _, Sha256};

use super::storage::Storage;
use crate::clients::exchange::reply;
use crate::clients::restic::SIZE;

const KINDS: [&str; 5] = ["data", "index", "keys", "locks", "snapshots"];
const LISTING: &str = "application/vnd.x.restic.rest.v2";

/// What a client may do. Each may take locks, and release its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Access {
    Read,
    /// Add backups. A file's name is the digest of its content, so none can be changed.
    Append,
    All,
}

/// One client's view of a repository.
pub(super) struct Served {
    storage: Arc<Storage>,
    /// Its folder, with a trailing slash.
    folder: String,
    access: Access,
    /// The locks that the client has taken and not released.
    locks: Mutex<BTreeSet<String>>,
    /// The bytes that have been written and read.
    pub(super) written: AtomicU64,
    pub(super) read: AtomicU64,
}

impl Served {
    pub(super) fn new(storage: Arc<Storage>, repository: &str, access: Access) -> Arc<Self> {
        Arc::new(Self {
            storage,
            folder: format!("{repository}/"),
            access,
            locks: Mutex::default(),
            written: AtomicU64::new(0),
            read: AtomicU64::new(0),
        })
    }

    /// Responds to a request for `path`, which begins below the repository's top.
    pub(super) async fn respond(&self, path: &str, request: &Request<Bytes>) -> Response<Bytes> {
        let responded = self.try_respond(path, request).await;
        responded
            .unwrap_or_else(|error| reply(StatusCode::INTERNAL_SERVER_ERROR, format!("{error:#}")))
    }

    /// Releases the locks of a restic that was killed.
    pub(super) async fn release_locks(&self) {
        let locks = std::mem::take(&mut *self.locks.lock());
        for name in locks {
            // Otherwise it expires after half an hour.
            let _ = self.storage.delete(&name).await;
        }
    }

    async fn try_respond(
        &self,
        path: &str,
        request: &Request<Bytes>,
    ) -> anyhow::Result<Response<Bytes>> {
        let is_digest = |id: &str| id.len() == 64 && id.bytes().all(|it| it.is_ascii_hexdigit());
        let (kind, id) = path.split_once('/').unwrap_or((path, ""));
        let name = match kind {
            // Folders are made with their first file.
            "" => return Ok(empty(StatusCode::OK)),
            "config" if id.is_empty() => format!("{}config", self.folder),
            _ if !KINDS.contains(&kind) => return Ok(empty(StatusCode::NOT_FOUND)),
            _ if id.is_empty() && request.method() == Method::GET => return self.list(kind).await,
            _ if !is_digest(id) => return Ok(empty(StatusCode::NOT_FOUND)),
            "data" => format!("{}data/{}/{id}", self.folder, &id[..2]),
            _ => format!("{}{kind}/{id}", self.folder),
        };
        let needed = match (request.method(), kind) {
            (&Method::GET | &Method::HEAD, _) | (&Method::POST, "locks") => Access::Read,
            (&Method::DELETE, _) if self.locks.lock().contains(&name) => Access::Read,
            (&Method::POST, "data" | "index" | "snapshots") => Access::Append,
            _ => Access::All,
        };
        if self.access < needed {
            return Ok(empty(StatusCode::FORBIDDEN));
        }
        match *request.method() {
            Method::HEAD => self.head(&name).await,
            Method::GET => self.get(&name, range(request)).await,
            Method::POST => self.post(kind, id, name, request.body().clone()).await,
            Method::DELETE => {
                self.storage.delete(&name).await?;
                self.locks.lock().remove(&name);
                Ok(empty(StatusCode::OK))
            }
            _ => Ok(empty(StatusCode::METHOD_NOT_ALLOWED)),
        }
    }

    async fn list(&self, kind: &str) -> anyhow::Result<Response<Bytes>> {
        let files = self
            .storage
            .list(&format!("{}{kind}/", self.folder))
            .await?;
        let entries = files
            .iter()
            .map(|(path, size)| json!({"name": path.rsplit('/').next(), "size": size}));
        let mut response = reply(StatusCode::OK, json!(Vec::from_iter(entries)).to_string());
        response
            .headers_mut()
            .insert(CONTENT_TYPE, HeaderValue::from_static(LISTING));
        Ok(response)
    }

    async fn head(&self, name: &str) -> anyhow::Result<Response<Bytes>> {
        let Some(size) = self.storage.size(name).await? else {
            return Ok(empty(StatusCode::NOT_FOUND));
        };
        let mut response = empty(StatusCode::OK);
        response.headers_mut().insert(SIZE, size.into());
        Ok(response)
    }

    async fn get(&self, name: &str, range: Option<Range<u64>>) -> anyhow::Result<Response<Bytes>> {
        let status = range
            .as_ref()
            .map_or(StatusCode::OK, |_| StatusCode::PARTIAL_CONTENT);
        let Some(bytes) = self.storage.read(name, range).await? else {
            return Ok(empty(StatusCode::NOT_FOUND));
        };
        self.read.fetch_add(bytes.len() as u64, Ordering::Relaxed);
        Ok(reply(status, bytes))
    }

    async fn post(
        &self,
        kind: &str,
        id: &str,
        name: String,
        content: Bytes,
    ) -> anyhow::Result<Response<Bytes>> {
        let hashed = content.clone();
        let digest =
            tokio::task::spawn_blocking(move || format!("{:x}", Sha256::digest(hashed))).await?;
        if kind != "config" && digest != id {
            return Ok(empty(StatusCode::BAD_REQUEST));
        }
        if kind == "locks" {
            self.locks.lock().insert(name.clone());
        }
        self.written
            .fetch_add(content.len() as u64, Ordering::Relaxed);
        self.storage.write(&name, content).await?;
        Ok(empty(StatusCode::OK))
    }
}

fn empty(status: StatusCode) -> Response<Bytes> {
    reply(status, Bytes::new())
}

/// The range of `bytes=A-B` or `bytes=A-`, unless it is the whole file.
fn range(request: &Request<Bytes>) -> Option<Range<u64>> {
    let text = request.headers().get(RANGE)?.to_str().ok()?;
    let (first, last) = text.strip_prefix("bytes=")?.split_once('-')?;
    let end = last
        .parse::<u64>()
        .map_or(u64::from(u32::MAX), |it| it.saturating_add(1));
    Some(first.parse().ok()?..end).filter(|it| !it.is_empty() && text != "bytes=0-")
}

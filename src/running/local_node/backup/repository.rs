//! A repository as a node's restic sees it. Requests go to the server, with these exceptions.
//!
//! - The file that completes a backup stays here until [`Repository::commit`]. So a pass over changing files can be
//!   the parent of the next one, and can never be mistaken for a backup.
//! - restic's locks stay until the server ends the session, so nothing prunes the data of such a pass.
//! - restic lists the index after it has derived its key, and before it looks at any file. That request waits at a
//!   [`Gate`], so that pods are paused only for the reading. What it uploads from then on goes to a [`Spool`].
//! - A restore reads what it has [downloaded](Downloads) before from the disk.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, ensure};
use bytes::Bytes;
use http::{Method, Request, Response, StatusCode};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use super::Session;
use super::downloads::Downloads;
use super::spool::Spool;
use crate::clients::exchange::{Handler, Sender, reply};
use crate::clients::restic::{self, Restic};
use crate::operations::volume_backup::order::{Parent, REPOSITORIES, SYNCED};

const SNAPSHOTS: &str = "/snapshots/";

pub(super) struct Repository {
    pub(super) restic: Restic,
    link: Arc<Link>,
    node: String,
}

/// The steps of one pass, each of which is a token that is cancelled when it is reached.
#[derive(Clone, Default)]
pub(super) struct Gate {
    /// restic is ready to read.
    pub(super) waiting: CancellationToken,
    /// It may.
    pub(super) open: CancellationToken,
    /// It has read all files.
    pub(super) finished: CancellationToken,
}

/// One run of `restic backup`.
pub(super) struct Pass<'a> {
    /// restic's arguments that name the files.
    pub(super) targets: &'a [&'a str],
    pub(super) tags: &'a [String],
    pub(super) parent: Option<&'a Parent>,
    /// See [`SYNCED`].
    pub(super) synced: i64,
    pub(super) gate: Option<Gate>,
    /// Whether files may vanish meanwhile.
    pub(super) is_live: bool,
}

struct Link {
    server: Sender,
    /// The repository's path at the server.
    prefix: String,
    /// The IDs and contents of the files that are held back.
    held: Mutex<Vec<(String, Bytes)>>,
    gate: Mutex<Option<Gate>>,
    work_dir: PathBuf,
    spool: Spool,
    downloads: Option<Arc<Downloads>>,
}

impl Repository {
    /// The repository at a position in the order. restic runs in `directory`.
    pub(super) async fn open(
        session: &Session<'_>,
        position: usize,
        directory: &Path,
        downloads: Option<Arc<Downloads>>,
    ) -> anyhow::Result<Self> {
        let link = Arc::new(Link {
            server: session.server.clone(),
            prefix: format!("{REPOSITORIES}{position}"),
            held: Mutex::default(),
            gate: Mutex::default(),
            work_dir: session.agent.work_dir.clone(),
            spool: Spool::default(),
            downloads,
        });
        let shared = link.clone();
        let handler: Handler = Arc::new(move |request| Box::pin(shared.clone().respond(request)));
        let restic = Restic::open(handler, &session.password, &session.agent.work_dir).await?;
        Ok(Self {
            restic: restic.within(directory),
            link,
            node: session.agent.node.clone(),
        })
    }

    /// Runs a pass, and returns it as the parent of the next.
    pub(super) async fn pass(&self, pass: Pass<'_>) -> anyhow::Result<Parent> {
        let synced = format!("{SYNCED}{}", pass.synced);
        let mut arguments = vec!["backup", "--json", "--host", &self.node];
        for tag in pass.tags.iter().chain([&synced]) {
            arguments.extend(["--tag", tag]);
        }
        match pass.parent {
            Some(parent) => arguments.extend(["--parent", &parent.id]),
            None => arguments.push("--force"),
        }
        arguments.extend(pass.targets);
        let before = self.link.held.lock().len();
        let is_last = pass.gate.is_some();
        *self.link.gate.lock() = pass.gate;
        match self.restic.run(&arguments).await {
            Err(restic::Error::Vanished) if pass.is_live => {}
            // The next pass reads these files again.
            Err(restic::Error::Incomplete(_)) if pass.is_live && !is_last => {}
            done => drop(done?),
        }
        let held = self.link.held.lock();
        let (id, _) = held
            .get(before..)
            .and_then(<[_]>::last)
            .context("restic has saved nothing")?;
        Ok(Parent {
            id: id.clone(),
            synced: pass.synced,
        })
    }

    /// Makes a pass a backup.
    pub(super) async fn commit(&self, id: &str) -> anyhow::Result<()> {
        let content = self.link.find(id).context("restic has saved nothing")?;
        for (path, file) in self.link.spool.take() {
            self.upload(&path, tokio::fs::read(&file).await?.into())
                .await?;
        }
        self.upload(&format!("{SNAPSHOTS}{id}"), content).await
    }

    async fn upload(&self, path: &str, content: Bytes) -> anyhow::Result<()> {
        let response = self.link.forward(Request::post(path).body(content)?).await;
        let cause = String::from_utf8_lossy(response.body());
        ensure!(
            response.status().is_success(),
            "failed to store the backup: {} {cause}",
            response.status()
        );
        Ok(())
    }
}

impl Link {
    async fn respond(self: Arc<Self>, request: Request<Bytes>) -> Response<Bytes> {
        let gate = self.gate.lock().clone();
        let path = request.uri().path().to_owned();
        if let Some(gate) = gate.as_ref().filter(|_| path == "/index/") {
            let listing = self.forward(request).await;
            gate.waiting.cancel();
            gate.open.cancelled().await;
            return listing;
        }
        if request.method() == Method::DELETE && path.starts_with("/locks/") {
            return reply(StatusCode::OK, "");
        }
        let is_pack = path.strip_prefix("/data/").is_some_and(|it| !it.is_empty());
        if gate.is_some()
            && request.method() == Method::POST
            && (is_pack || path.starts_with("/index/"))
        {
            return match self.spool.add(&self.work_dir, &path, request.body()).await {
                Ok(()) => reply(StatusCode::OK, ""),
                Err(_) if is_pack => self.forward(request).await,
                // It must not reach the repository before its packs.
                Err(error) => reply(
                    StatusCode::INTERNAL_SERVER_ERROR,
                    format!("failed to keep restic's index: {error}"),
                ),
            };
        }
        if let Some(downloads) = self
            .downloads
            .as_ref()
            .filter(|_| is_pack && request.method() == Method::GET)
        {
            return self.download(downloads, request).await;
        }
        let Some(id) = path.strip_prefix(SNAPSHOTS) else {
            return self.forward(request).await;
        };
        if request.method() == Method::POST {
            self.held.lock().push((id.to_owned(), request.into_body()));
            gate.inspect(|it| it.finished.cancel());
            return reply(StatusCode::OK, "");
        }
        if let Some(content) = self.find(id) {
            return reply(StatusCode::OK, content);
        }
        let mut response = self.forward(request).await;
        if let (true, Ok(mut files)) = (
            id.is_empty(),
            serde_json::from_slice::<Vec<Value>>(response.body()),
        ) {
            files.extend(
                self.held
                    .lock()
                    .iter()
                    .map(|(id, content)| json!({"name": id, "size": content.len()})),
            );
            response.headers_mut().remove(http::header::CONTENT_LENGTH);
            *response.body_mut() = json!(files).to_string().into();
        }
        response
    }

    async fn download(&self, downloads: &Downloads, request: Request<Bytes>) -> Response<Bytes> {
        let file = downloads.file(&request);
        if let Ok(kept) = tokio::fs::read(&file).await {
            let is_whole = request
                .headers()
                .get(http::header::RANGE)
                .is_none_or(|it| it == "bytes=0-");
            return reply(
                if is_whole {
                    StatusCode::OK
                } else {
                    StatusCode::PARTIAL_CONTENT
                },
                kept,
            );
        }
        let response = self.forward(request).await;
        if response.status().is_success() {
            downloads.keep(file, response.body().clone()).await;
        }
        response
    }

    fn find(&self, id: &str) -> Option<Bytes> {
        self.held
            .lock()
            .iter()
            .find(|it| it.0 == id)
            .map(|it| it.1.clone())
    }

    async fn forward(&self, mut request: Request<Bytes>) -> Response<Bytes> {
        match format!("{}{}", self.prefix, request.uri().path()).parse() {
            Ok(uri) => *request.uri_mut() = uri,
            Err(_) => return reply(StatusCode::BAD_REQUEST, ""),
        }
        self.server.send(request).await
    }
}

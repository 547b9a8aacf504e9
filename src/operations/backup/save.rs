//! Saving a snapshot of a running server.

use std::io::BufWriter;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow};
use apiserver::storage::Route;
use jiff::Timestamp;
use proto::etcdserverpb::maintenance_client::MaintenanceClient;
use proto::etcdserverpb::{SnapshotRequest, StatusRequest, StatusResponse};
use store::snapshot::{Digest, Import};
use tokio::io::AsyncWriteExt as _;

use super::directory::{self, Local};
use super::encryption::{self, Header};
use super::file::{self, FORMAT, Manifest, Position, Standing};
use super::name::{self, Kind, store_id};
use super::target::Target;
use crate::host::machine;
use crate::host::progress::Progress;
use crate::operations::{cluster_record, members};
use crate::state::data_dir::cluster_files::ClusterFiles;
use crate::state::data_dir::rotation::Rotation;
use crate::state::key_digests::KeyDigests;

/// Where a new snapshot goes.
pub(crate) enum Destination {
    /// Into this directory, under its standard name.
    Directory(PathBuf),
    File(PathBuf),
}

impl Destination {
    /// The directory that gets the file.
    pub(crate) fn dir(&self) -> &Path {
        match self {
            Self::Directory(dir) => dir,
            Self::File(path) => osutil::fs::parent(path),
        }
    }
}

/// A scheduled snapshot is not taken, since it would be dated after writes that it lacks.
#[derive(Debug, thiserror::Error)]
#[error("no majority of the servers confirms that this one is up to date")]
struct NoQuorum;

/// Saves a snapshot. The file appears only when it is complete and durable. Only a manual one may be unconfirmed.
pub(crate) async fn save(
    data_dir: &Path,
    store: Route,
    kind: Kind,
    destination: Destination,
    recipients: Vec<String>,
    progress: &Progress,
) -> anyhow::Result<Local> {
    let files = ClusterFiles::read(data_dir)?;
    let cluster = files.get("ca.crt").and_then(name::cluster_id);
    let cluster = cluster.context("pki/ca.crt holds no certificate")?;
    let member = status(store.clone()).await?.header.unwrap_or_default();
    let is_confirmed = is_up_to_date(store.clone()).await;
    if kind == Kind::Scheduled && !is_confirmed {
        return Err(NoQuorum.into());
    }
    // It still trusts the old keys, and so must differ from those that are taken afterwards.
    let keys = if Rotation::is_unfinished(data_dir)? {
        "rotating".to_owned()
    } else {
        KeyDigests::of(&files).summary()
    };
    let epoch = cluster_record::read(store.clone())
        .await
        .ok()
        .map(|it| it.record.epoch);
    let dir = destination.dir().to_owned();
    if matches!(destination, Destination::Directory(_)) {
        osutil::fs::create_private_dir(&dir)
            .with_context(|| format!("failed to create {}", dir.display()))?;
    }
    // The destination of an encrypted snapshot must never hold the store in plain text.
    let database = match recipients.is_empty() {
        true => directory::partial(&dir)?,
        false => {
            let own = Target::default().dir(data_dir);
            osutil::fs::create_private_dir(&own)
                .with_context(|| format!("failed to create {}", own.display()))?;
            directory::partial(&own)?
        }
    };
    let created = download(store, database.path(), progress).await?;
    progress.step("compressing");
    let pack = move || {
        let import = Import::open(database.path(), Digest::Required);
        let import = import.context("the store sent an invalid snapshot")?;
        let mut manifest = Manifest {
            format: FORMAT,
            created,
            kind,
            cluster,
            server: machine::host_name(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            store: Position {
                cluster_id: store_id(member.cluster_id),
                member_id: store_id(member.member_id),
                raft_index: import.description().consistent_index,
            },
            standing: Standing {
                revision: Some(revision(&import)?),
                epoch,
                confirmed: Some(is_confirmed),
                keys: Some(keys),
            },
            files: Default::default(),
        };
        let path = match destination {
            Destination::File(path) => path,
            Destination::Directory(dir) => dir.join(manifest.name().to_string()),
        };
        let partial = directory::partial(&dir)?;
        let header = Header {
            recipients,
            manifest: manifest.clone(),
        };
        let write = || {
            encryption::write(BufWriter::new(partial.as_file()), &header, |out| {
                file::write(out, &mut manifest, &files, database.as_file())
            })?;
            partial.as_file().sync_all()?;
            partial.persist(&path)?;
            osutil::fs::sync_name(&path)
        };
        write().with_context(|| format!("failed to write {}", path.display()))?;
        Ok(Local { path, manifest })
    };
    tokio::task::spawn_blocking(pack).await?
}

/// The revision of a store's snapshot.
pub(crate) fn revision(database: &Import) -> anyhow::Result<i64> {
    let description = database.description();
    let compacted = description
        .scheduled_compaction
        .max(description.finished_compaction);
    let mut revision = compacted.unwrap_or(1);
    for record in database.records() {
        revision = revision.max(record?.main);
    }
    Ok(revision)
}

/// Whether the member has every write that has been acknowledged so far. The only member has them even if its disk is
/// full, and it serves no linearizable read.
async fn is_up_to_date(store: Route) -> bool {
    let is_alone = members::read(store.clone())
        .await
        .is_ok_and(|it| it.members.len() == 1);
    is_alone
        || !matches!(
            cluster_record::read_with_quorum(store).await,
            Err(cluster_record::Error::Store(_))
        )
}

/// Gets the store's status, whose header has the IDs of its member and cluster.
pub(super) async fn status(store: Route) -> anyhow::Result<StatusResponse> {
    let mut client = MaintenanceClient::new(store);
    let status = client.status(StatusRequest::default()).await;
    let status = status.map_err(|status| {
        let cause = status.message();
        anyhow!("failed to reach the store; is the server running? ({cause})")
    })?;
    Ok(status.into_inner())
}

/// Streams a store's snapshot into a file. Returns a time, in whole milliseconds, that is not before any write in it.
pub(crate) async fn download(
    store: Route,
    path: &Path,
    progress: &Progress,
) -> anyhow::Result<Timestamp> {
    let refused =
        |it: tonic::Status| anyhow!("failed to get the store's snapshot: {}", it.message());
    let failed = || format!("failed to write in {}", osutil::fs::parent(path).display());
    progress.step("waiting for the store");
    let mut client = MaintenanceClient::new(store);
    let response = client.snapshot(SnapshotRequest::default()).await;
    let mut chunks = response.map_err(refused)?.into_inner();
    let mut next = chunks.message().await.map_err(refused)?;
    let created = Timestamp::from_millisecond(Timestamp::now().as_millisecond())?;
    let size = next
        .as_ref()
        .map_or(0, |it| it.remaining_bytes + it.blob.len() as u64);
    let bar = progress.transfer("reading the store", size);
    let mut file = tokio::fs::File::create(path).await.with_context(failed)?;
    while let Some(chunk) = next {
        file.write_all(&chunk.blob).await.with_context(failed)?;
        bar.inc(chunk.blob.len() as u64);
        next = chunks.message().await.map_err(refused)?;
    }
    file.flush().await.with_context(failed)?;
    Ok(created)
}

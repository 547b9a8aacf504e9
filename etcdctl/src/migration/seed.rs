//! Makes the seed: a snapshot of the source, rewritten so that a cluster restored from it is closed to clients.

use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use proto::authpb::User;
use proto::etcdserverpb as pb;
use sha2::{Digest as _, Sha256};
use store::snapshot::{self, Digest, Import};
use store::v2::Persisted;

use super::access;
use super::cluster::Cluster;
use super::error::{Error, Result};
use super::state::{Directory, SEED, SEED_PART, SNAPSHOT_PART, Seed, State};
use super::v2::INDEX_GAP;
use crate::client::method;
use crate::progress;

/// Writes the seed under its temporary name, and describes it in `state`. Returns the v2 keys of the snapshot that no
/// listing shows; only Pintle's snapshots have v2 keys.
pub(super) async fn make(
    source: &mut Cluster,
    directory: Directory<'_>,
    state: &mut State,
    v2_index: Option<u64>,
) -> Result<Vec<String>> {
    let (original, path) = (directory.path(SNAPSHOT_PART), directory.path(SEED_PART));
    download(source, &original).await?;
    let spinner = progress::of_unknown("writing the seed".to_owned());
    let user = access::user(state)?;
    // On another thread, since the watch must go on.
    let rewritten = tokio::task::spawn_blocking(move || {
        let rewritten = rewrite(&original, &path, user, v2_index);
        fs::remove_file(&original).map_err(Error::file(&original))?;
        rewritten
    });
    let rewritten = rewritten.await;
    spinner.finish_and_clear();
    let (seed, unlisted) = rewritten.map_err(|_| Error::Interrupted)??;
    state.seed = seed;
    Ok(unlisted)
}

/// Gives the seed its name. The state must be saved first, so that no target is restored from a seed that is made again.
pub(super) fn publish(directory: Directory<'_>) -> Result<()> {
    let part = directory.path(SEED_PART);
    if part.exists() {
        fs::rename(&part, directory.path(SEED)).map_err(Error::file(&part))?;
    }
    Ok(())
}

async fn download(source: &mut Cluster, path: &Path) -> Result<()> {
    let mut file = create(path)?;
    source.header().await?;
    let opened = source
        .client
        .server_stream(&method::SNAPSHOT, pb::SnapshotRequest {}, None)
        .await;
    let failed = |why| source.failed(&method::SNAPSHOT, why);
    let mut stream = opened.map_err(failed)?;
    let bar = progress::of_bytes(0);
    while let Some(piece) = stream.message().await.map_err(failed)? {
        file.write_all(&piece.blob).map_err(Error::file(path))?;
        bar.inc(piece.blob.len() as u64);
        bar.set_length(bar.position() + piece.remaining_bytes);
    }
    bar.finish_and_clear();
    Ok(())
}

fn rewrite(
    original: &Path,
    path: &Path,
    user: User,
    v2_index: Option<u64>,
) -> Result<(Seed, Vec<String>)> {
    let import = Import::open(original, Digest::Required)?;
    let mut description = import.description().clone();
    let mut seed = access::close(&mut description.auth, user);
    // No watch reports v2 keys, so the snapshot's would be out of date.
    let v2 = description.v2.take().unwrap_or_default();
    let unlisted = v2
        .keys()
        .filter(|it| v2_index.is_none() || it.contains("/_"));
    description.v2 = v2_index.map(|index| Persisted::at(index + INDEX_GAP));
    description.alarms.clear();
    // An older etcd would refuse these versions, although it can read all of the content.
    description.storage_version = None;
    description.cluster_version = None;
    description.downgrade = None;
    for lease in &mut description.leases {
        // Without lease checkpoints, etcd would renew the lease to this value for ever.
        lease.remaining = 0;
    }
    let (file, _) = snapshot::export(&description, create(path)?, |records| {
        import.records().try_for_each(|record| {
            let record = record?;
            seed.is_bumped |= record.decode().is_ok_and(|pair| pair.key.is_empty());
            records.put(&record)
        })
    })?;
    append_checksum(file).map_err(Error::file(path))?;
    Ok((seed, unlisted.map(str::to_owned).collect()))
}

fn append_checksum(mut file: File) -> io::Result<()> {
    file.rewind()?;
    let mut hash = Sha256::new();
    let mut buffer = vec![0; 1 << 20];
    while let length @ 1.. = file.read(&mut buffer)? {
        hash.update(&buffer[..length]);
    }
    file.write_all(&hash.finalize())?;
    file.sync_all()
}

fn create(path: &Path) -> Result<File> {
    let mut options = File::options();
    options.read(true).write(true).create_new(true).mode(0o600);
    options.open(path).map_err(Error::file(path))
}

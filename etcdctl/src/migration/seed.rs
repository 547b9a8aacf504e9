//! Makes the seed: a snapshot of the source, rewritten so that a cluster restored from it is closed to clients.

use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use proto::etcdserverpb as pb;
use sha2::{Digest as _, Sha256};
use store::snapshot::{self, Digest, Import};

use super::access;
use super::cluster::Cluster;
use super::error::{Error, Result};
use super::state::{Directory, SEED, SEED_PART, SNAPSHOT_PART, Seed, State};
use crate::client::method;
use crate::progress;

/// Writes the seed under its temporary name, and describes it in `state`.
pub(super) async fn make(
    source: &mut Cluster,
    directory: Directory<'_>,
    state: &mut State,
) -> Result<()> {
    let original = directory.path(SNAPSHOT_PART);
    download(source, &original).await?;
    let spinner = progress::of_unknown("writing the seed".to_owned());
    let rewritten = rewrite(&original, &directory.path(SEED_PART), state);
    spinner.finish_and_clear();
    fs::remove_file(&original).map_err(Error::file(&original))?;
    rewritten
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

fn rewrite(original: &Path, path: &Path, state: &mut State) -> Result<()> {
    let import = Import::open(original, Digest::Required)?;
    let mut description = import.description().clone();
    // No watch reports v2 keys, so a copy of them would be out of date.
    state.seed = Seed {
        has_v2_keys: description.v2.take().is_some_and(|v2| v2.has_keys()),
        ..Seed::default()
    };
    access::close(&mut description.auth, state)?;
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
            state.seed.is_bumped |= record.decode().is_ok_and(|pair| pair.key.is_empty());
            records.put(&record)
        })
    })?;
    append_checksum(file).map_err(Error::file(path))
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

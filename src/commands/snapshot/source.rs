//! Finds and unpacks the snapshot that a command names.

use std::fs::File;
use std::path::{Path, PathBuf};

use anyhow::{bail, ensure};

use crate::host::progress::Progress;
use crate::operations::backup::encryption;
use crate::operations::backup::file::{self, Manifest};
use crate::operations::backup::target::Target;
use crate::state::data_dir::cluster_files::ClusterFiles;

/// Finds a snapshot: as a path, in the snapshot directory, or in the bucket, from where it is downloaded.
pub(super) async fn locate(
    snapshot: &Path,
    target: &Target,
    data_dir: &Path,
    scratch: &Path,
    progress: &Progress,
) -> anyhow::Result<PathBuf> {
    let (name, dir) = (snapshot.to_string_lossy(), target.dir(data_dir));
    if snapshot.exists() {
        return Ok(snapshot.to_owned());
    }
    ensure!(
        !name.starts_with("s3://"),
        "give the snapshot's name alone, with --s3-bucket and --s3-prefix"
    );
    ensure!(!name.contains('/'), "{name} does not exist");
    let mut paths = target
        .dirs(data_dir)
        .into_iter()
        .map(|it| it.join(snapshot));
    if let Some(path) = paths.find(|it| it.exists()) {
        return Ok(path);
    }
    let Some(s3) = target.s3()? else {
        bail!("there is no snapshot {name}, here or in {}", dir.display());
    };
    let path = scratch.join("download");
    s3.download(&name, &path, progress.transfer("downloading", 0))
        .await?;
    Ok(path)
}

/// Verifies a snapshot, and writes its store to `database`.
pub(super) fn unpack(
    path: &Path,
    identity: Option<&Path>,
    database: &Path,
    progress: &Progress,
) -> anyhow::Result<(Manifest, ClusterFiles)> {
    ensure!(!path.is_dir(), "it is a directory");
    let input = File::open(path)?;
    let bar = progress.transfer("verifying", input.metadata()?.len());
    let input = encryption::read(bar.wrap_read(input), identity)?;
    file::read(input, &mut File::create(database)?)
}

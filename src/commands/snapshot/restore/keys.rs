//! Which keys a restored cluster gets. Those that were withdrawn after the snapshot return only with
//! `--keep-keys=false`.

use std::fs;
use std::path::Path;
use std::time::SystemTime;

use anyhow::{bail, ensure};
use pki::CertificateInfo;

use super::later::Later;
use super::{Restore, Source};
use crate::operations::backup::{install, name, succession};
use crate::state::certificates::cluster_id;
use crate::state::cluster_record::LocalCopy;
use crate::state::data_dir::CLUSTER_RECORD;
use crate::state::data_dir::cluster_files::ClusterFiles;
use crate::state::data_dir::rotation::{self, Rotation};
use crate::state::key_digests::{ENCRYPTION, KeyDigests};
use crate::state::settings::wireguard;

/// The cluster's files to install, and one sentence for each change of keys that they undo.
pub(super) async fn choose(
    flags: &Restore,
    source: &Source,
    later: &Later<'_>,
) -> anyhow::Result<(ClusterFiles, Vec<String>)> {
    let data_dir = &flags.admin.data_dir;
    let is_demanded = flags.keep_keys == Some(true);
    let mut undone = Vec::new();
    match usable_files(data_dir, source) {
        Some(present) if flags.keep_keys == Some(false) => {
            undone = succession::undone_keys(&present, &source.files);
        }
        Some(present) => {
            if is_demanded || flags.to.is_some() || has_changed(&present, &source.files) {
                return Ok((succession::present_files(data_dir, &source.files)?, undone));
            }
        }
        None if flags.keep_keys == Some(false) => {}
        None => {
            ensure!(
                !is_demanded,
                "--keep-keys needs the keys of the snapshot's cluster in the data directory"
            );
            if let Some(witness) = witness_of_change(data_dir, source, later).await {
                bail!(
                    "{witness} shows that the cluster's keys were changed after this snapshot, and this machine lacks \
                     the new ones: first restore a later snapshot and start the server once, so that its keys and \
                     removals are kept, or pass \
                     --keep-keys=false to make the withdrawn ones valid again"
                );
            }
        }
    }
    let mut files = source.files.clone();
    let cluster = &source.manifest.cluster;
    // The cluster's own directory may have lost its CA certificate.
    let is_own = name::cluster_of(data_dir)?.map_or_else(
        || LocalCopy::read(data_dir, cluster).is_some(),
        |present| present == *cluster,
    );
    if is_own {
        files = wireguard::keep_later(files, data_dir);
    }
    Ok((files, undone))
}

/// The data directory's files, if a server of the snapshot's cluster can start with them. A restore is the remedy for
/// damaged ones.
fn usable_files(data_dir: &Path, source: &Source) -> Option<ClusterFiles> {
    let files = ClusterFiles::read(data_dir).ok()?;
    let scratch = source.database.with_file_name("present");
    let is_usable = cluster_id(files.get("ca.crt")?)? == source.manifest.cluster
        && Rotation::read(data_dir).is_ok()
        && install::check_keys(&files, &scratch).is_ok();
    is_usable.then_some(files)
}

/// Whether the present keys have replaced the snapshot's. This machine may instead have missed a rotation.
fn has_changed(present: &ClusterFiles, snapshot: &ClusterFiles) -> bool {
    let differs = |name: &str| present.get(name) != snapshot.get(name);
    let has_same_ca = !differs("ca.key");
    let is_behind = match (rotation_of(snapshot), rotation_of(present)) {
        (None, _) => false,
        (Some(theirs), Some(own)) if theirs.id == own.id => theirs.phase > own.phase,
        (Some(_), own) if has_same_ca => own.is_none(),
        (Some(theirs), _) => theirs.descends_from(present.get("ca.crt").unwrap_or_default()),
    };
    let is_other = KeyDigests::of(present) != KeyDigests::of(snapshot)
        || differs(ENCRYPTION)
        || differs(rotation::NAME);
    is_other && !is_behind
}

fn rotation_of(files: &ClusterFiles) -> Option<Rotation> {
    Rotation::decode(files.get(rotation::NAME)?.as_bytes()).ok()
}

/// A file or an object that names later keys than the snapshot has.
async fn witness_of_change(data_dir: &Path, source: &Source, later: &Later<'_>) -> Option<String> {
    if has_seen_later_keys(data_dir, source) == Some(true) {
        return Some(data_dir.join(CLUSTER_RECORD).display().to_string());
    }
    if has_later_ca(data_dir, source) == Some(true) {
        return Some(data_dir.join("pki/ca.crt").display().to_string());
    }
    let newest = later.newest().await?;
    let own = source.manifest.standing.keys.clone();
    let own = own.unwrap_or_else(|| KeyDigests::of(&source.files).summary());
    (*newest.keys.as_ref()? != own).then(|| newest.location.clone())
}

/// A server's copy of the record outlasts a reset, and the loss of its keys.
fn has_seen_later_keys(data_dir: &Path, source: &Source) -> Option<bool> {
    let copy = LocalCopy::read(data_dir, &source.manifest.cluster)?;
    let (seen, restored) = (&copy.own()?.keys, KeyDigests::of(&source.files));
    let written = data_dir.join(CLUSTER_RECORD).metadata().ok()?.modified();
    Some(written.ok()? > SystemTime::from(source.time) && seen.has_replaced(&restored))
}

/// A worker has the CA without its key.
fn has_later_ca(data_dir: &Path, source: &Source) -> Option<bool> {
    let present = fs::read_to_string(data_dir.join("pki/ca.crt")).ok()?;
    let key = |pem: &str| CertificateInfo::of(pem).ok().map(|it| it.public_key);
    let is_known = pki::certificates(source.files.get("ca.crt")?)
        .any(|it| key(it) == key(&present))
        || rotation_of(&source.files).is_some_and(|it| it.descends_from(&present));
    Some(cluster_id(&present)? == source.manifest.cluster && !is_known)
}

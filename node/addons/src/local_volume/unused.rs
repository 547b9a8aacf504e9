//! The PVs that release 0.1.1 provisioned and no pod has used. That release created a volume at its first mount, so they
//! have no directory.
//!
//! Nothing tells them from volumes that were lost. They are therefore created only at the first start after that
//! release, which would have created them too, and not where the volumes' disk may be unmounted.

#[cfg(test)]
mod tests;

use std::path::Path;
use std::{fs, io};

use kube::Client;
use reconcile::{Error, call};

use super::has_legacy_report;
use super::objects::Volume;
use super::worker::Shared;

/// The directories that are created if they are missing. It has to be called before the agent's first report.
pub(super) async fn find(
    client: &Client,
    node: &str,
    shared: &Shared,
    volumes: Vec<Volume>,
) -> Result<Vec<String>, Error> {
    let is_candidate = |it: &Volume| it.legacy_creation.is_some() && !shared.is_used(it);
    let candidates = volumes.into_iter().filter(is_candidate);
    let candidates: Vec<String> = candidates.map(|it| it.directory).collect();
    if candidates.is_empty() || may_be_unmounted(shared.volumes.path()) {
        return Ok(Vec::new());
    }
    let node = call::find(client, "/api/v1/nodes", node).await?;
    let node = node.unwrap_or_default();
    let annotation = |key: &str| Some(node["metadata"]["annotations"][key].as_str()?.to_owned());
    if !has_legacy_report(annotation) {
        return Ok(Vec::new());
    }
    Ok(candidates)
}

/// An empty directory may be a mount point without its disk, and a dangling symlink may lead to one.
fn may_be_unmounted(directory: &Path) -> bool {
    match fs::read_dir(directory) {
        Ok(mut entries) => entries.next().is_none(),
        Err(error) => error.kind() != io::ErrorKind::NotFound || directory.is_symlink(),
    }
}

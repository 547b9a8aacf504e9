//! Names of a server's snapshots.

use std::path::Path;
use std::{fs, io};

use anyhow::Context;
pub(crate) use snapshots::name::{Kind, Name, SUFFIX, store_id};

pub(super) use crate::state::certificates::cluster_id;

/// The ID of the cluster in a data directory, if that has an intact CA certificate.
pub(crate) fn cluster_of(data_dir: &Path) -> anyhow::Result<Option<String>> {
    let path = data_dir.join("pki/ca.crt");
    match fs::read(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        read => {
            let ca = read.with_context(|| format!("failed to read {}", path.display()))?;
            Ok(cluster_id(&String::from_utf8_lossy(&ca)))
        }
    }
}

//! The last backup of each local volume, for `pintle status`.

use kube::Client;
use serde::Serialize;

use crate::operations::volume_backup::save;

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct VolumeState {
    name: String,
    pub(crate) claim: String,
    pub(crate) node: String,
    pub(crate) last_backup: Option<String>,
}

/// The volumes whose backups are wanted, sorted by their claims.
pub(super) async fn read(client: &Client) -> Result<Vec<VolumeState>, reconcile::Error> {
    let state = |wanted: save::Wanted| VolumeState {
        name: wanted.volume.record.persistent_volume,
        claim: wanted.volume.record.claim,
        node: wanted.volume.node,
        last_backup: wanted.last_backup.map(|it| it.to_string()),
    };
    let mut volumes = Vec::from_iter(save::wanted(client).await?.into_iter().map(state));
    volumes.sort_by(|one, other| one.claim.cmp(&other.claim));
    Ok(volumes)
}

//! Proves that backups can still be restored, and notes in their PVs those that cannot.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use k8s_openapi::api::core::v1::ObjectReference;
use kube::Client;
use prometheus::IntCounterVec;
use reconcile::events::{EventType, Recorder};
use reconcile::metrics::{self, NO_LABELS};

pub(crate) use super::catalog::inventory::{Damage, Extent};
use super::catalog::{self, Catalog};
use super::coverage::{self, Covered, Verdict};
use super::order::Content;
use crate::state::cluster_record::ClusterRecord;

pub(super) static DAMAGES: LazyLock<IntCounterVec> = LazyLock::new(|| {
    let help = "Times that the last backup of a volume was found lost or corrupt.";
    metrics::counter("pintle_volume_backup_damages_total", help, NO_LABELS)
});

/// Reads the repositories back. The caller holds the backups' Lease. One that fails does not stop the others.
pub(crate) async fn run(
    api: &Client,
    catalog: &Catalog,
    record: &ClusterRecord,
    extent: Extent,
) -> anyhow::Result<()> {
    let known = catalog.repositories().await?;
    let mut result = Ok(());
    for repository in &known {
        result = result.and(catalog.read_back(repository, extent).await);
    }
    for volume in coverage::read(api, record).await? {
        let repository = format!("{}{}", catalog::VOLUMES, volume.record.persistent_volume);
        let examined = examine(api, catalog, &known, &repository, Some(&volume)).await;
        let is_sound = known.contains(&repository) && matches!(examined, Ok(None));
        result = result.and(examined.map(drop));
        if is_sound && volume.last_backup.is_none() {
            result = result.and(adopt(api, catalog, record, &repository, &volume).await);
        }
    }
    result
}

/// Notes the last backup of a repository in its PV. Release 0.1.3 noted none.
async fn adopt(
    api: &Client,
    catalog: &Catalog,
    record: &ClusterRecord,
    repository: &str,
    volume: &Covered,
) -> anyhow::Result<()> {
    // A user's own PV may have the name of an earlier one.
    if !matches!(volume.source, Some((_, Content::Volume { .. }))) {
        return Ok(());
    }
    if let Some(last) = catalog::of_history(catalog.backups(repository).await?, record).pop() {
        let name = &volume.record.persistent_volume;
        coverage::note_backup(api, name, last.time, &catalog.place(repository)).await?;
    }
    Ok(())
}

/// Looks for damage in a repository, and reports it if the volume's last backup is there. `known` are those that exist.
pub(super) async fn examine(
    api: &Client,
    catalog: &Catalog,
    known: &BTreeSet<String>,
    repository: &str,
    volume: Option<&Covered>,
) -> anyhow::Result<Option<Damage>> {
    let volume = volume.filter(|it| it.place == Some(catalog.place(repository)));
    let damage = if known.contains(repository) {
        catalog.examine(repository).await?
    } else {
        volume.map(|_| Damage::Gone(catalog.location(repository)))
    };
    if let Some((damage, volume)) = damage.as_ref().zip(volume)
        && !matches!(volume.verdict, Verdict::Damaged(_))
    {
        let (name, message) = (&volume.record.persistent_volume, damage.to_string());
        tracing::warn!(of = volume.record.claim, "{message}");
        DAMAGES.with_label_values(NO_LABELS).inc();
        coverage::note_damage(api, name, &message).await?;
        let object = ObjectReference {
            api_version: Some("v1".to_owned()),
            kind: Some("PersistentVolume".to_owned()),
            name: Some(name.clone()),
            uid: volume.uid.clone(),
            ..ObjectReference::default()
        };
        Recorder::new(api, "volume-backup").record_ref(
            object,
            EventType::Warning,
            "BackupDamaged",
            message,
        );
    }
    Ok(damage)
}

//! The backups of volumes, as the subcommands of `pintle snapshot` open and show them.

use std::io::Write;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use indicatif::HumanBytes;
use serde_json::json;

use crate::host::progress::{Progress, warn};
use crate::host::table::{self, Format};
use crate::operations::admin::Admin;
use crate::operations::backup::file::Manifest;
use crate::operations::backup::name::{Name, cluster_of};
use crate::operations::backup::target::Target;
use crate::operations::cluster_record;
use crate::operations::volume_backup::catalog::{Backup, Catalog};
use crate::operations::volume_backup::policy::Policy;
use crate::operations::volume_backup::{coverage, save};
use crate::state::cluster_record::ClusterRecord;

/// The repositories of the cluster in a data directory.
pub(super) fn open(policy: &Policy, target: &Target, data_dir: &Path) -> anyhow::Result<Catalog> {
    let cluster = cluster_of(data_dir)?
        .with_context(|| format!("{} holds no cluster", data_dir.display()))?;
    Catalog::open(policy, target, data_dir, &cluster)
}

/// The repositories with the backups for a snapshot's file, and where they are: beside it, or else in `target`.
pub(super) async fn for_snapshot(
    policy: &Policy,
    target: &Target,
    data_dir: &Path,
    file: &Path,
    manifest: &Manifest,
) -> anyhow::Result<(Catalog, Target)> {
    let open = |place: &Target| Catalog::open(policy, place, data_dir, &manifest.cluster);
    let beside = Target::directory(osutil::fs::parent(file));
    let catalog = open(&beside)?;
    for repository in catalog.repositories().await? {
        let is_there = match catalog.backups(&repository).await {
            Ok(backups) => backups.iter().any(|it| it.snapshot == manifest.name()),
            // The caller reports it, as with a wrong password.
            Err(_) => !target.has_bucket(),
        };
        if is_there {
            return Ok((catalog, beside));
        }
    }
    Ok((open(target)?, target.clone()))
}

/// Backs up all volumes and images for a snapshot, and fails if one has failed.
pub(super) async fn save(
    admin: &Admin,
    catalog: &Catalog,
    snapshot: &Name,
    out: &mut dyn Write,
) -> anyhow::Result<()> {
    let progress = Progress::shown();
    let mut reports = save::run(admin, catalog, snapshot, None, &progress).await?;
    drop(progress);
    reports.sort_by(|one, other| one.label.cmp(&other.label));
    let mut failures = Vec::new();
    for save::Report {
        label,
        outcome,
        damage,
    } in reports
    {
        if let Some(damage) = damage {
            warn(&format!(
                "{label}: {damage}, so earlier backups may not be restorable"
            ));
        }
        match outcome {
            Ok(Some(stored)) => {
                let paused = Duration::from_millis(stored.saved.paused_millis).as_secs_f64();
                let uploaded = HumanBytes(stored.uploaded_bytes);
                writeln!(
                    out,
                    "backed up {label}: stored {uploaded}, paused {paused:.3} s"
                )?;
            }
            Ok(None) => {}
            Err(error) => failures.push(format!("{label}: {error:#}")),
        }
    }
    let mut record = cluster_record::read(admin.store()?).await?.record;
    // The command may have a password that no server has.
    record.volume_backups.get_or_insert_default();
    warn_of_uncovered(admin, &record).await?;
    ensure!(
        failures.is_empty(),
        "failed to back up {}",
        failures.join("; ")
    );
    Ok(())
}

/// Names each claim that no backup includes.
pub(super) async fn warn_of_uncovered(admin: &Admin, record: &ClusterRecord) -> anyhow::Result<()> {
    for volume in coverage::read(&admin.api().await?, record).await? {
        if volume.source.is_none() && volume.verdict.problem().is_some() {
            warn(&format!(
                "{} is left out: {}",
                volume.record.claim, volume.verdict
            ));
        }
    }
    Ok(())
}

/// The backups of all repositories, the oldest first. One that cannot be read gets a warning, unless all fail.
pub(super) async fn all(catalog: &Catalog) -> anyhow::Result<Vec<Backup>> {
    let progress = Progress::shown();
    progress.step("reading the repositories");
    let mut backups = Vec::new();
    let mut errors = Vec::new();
    for repository in catalog.repositories().await? {
        match catalog.backups(&repository).await {
            Ok(found) => backups.extend(found),
            Err(error) => errors.push(error),
        }
    }
    drop(progress);
    if let Some(error) = errors.pop_if(|_| backups.is_empty()) {
        return Err(error);
    }
    errors.iter().for_each(|error| warn(&format!("{error:#}")));
    backups.sort_by_key(|it| it.snapshot.created);
    Ok(backups)
}

/// Lists the backups of the data directory's cluster, or on a new machine those of all clusters.
pub(super) async fn list(
    policy: &Policy,
    target: &Target,
    data_dir: &Path,
    format: Format,
    out: &mut dyn Write,
) -> anyhow::Result<()> {
    let clusters = match cluster_of(data_dir)? {
        Some(own) => [own].into(),
        None => Catalog::clusters(target, data_dir).await?,
    };
    ensure!(
        !clusters.is_empty(),
        "found no backups of volumes: pass the --s3-bucket or the --snapshot-dir that has them"
    );
    let (mut backups, mut failures) = (Vec::new(), Vec::new());
    for cluster in &clusters {
        let catalog = Catalog::open(policy, target, data_dir, cluster)?;
        match all(&catalog).await {
            Ok(found) => backups.extend(
                found
                    .into_iter()
                    .map(|it| (catalog.location(&it.repository), it)),
            ),
            // It may have another password.
            Err(error) => failures.push(error),
        }
    }
    if let Some(error) = failures.pop_if(|_| backups.is_empty()) {
        return Err(error);
    }
    failures
        .iter()
        .for_each(|error| warn(&format!("{error:#}")));
    let cells = |(_, it): &(String, Backup)| {
        [
            format!("{:.0}", it.time),
            it.short_id().to_owned(),
            it.label().to_owned(),
            it.node.clone(),
            it.snapshot.to_string(),
        ]
    };
    let object = |(location, it): &(String, Backup)| {
        json!({
            "created": it.time, "id": it.id, "of": it.label(), "node": it.node, "snapshot": it.snapshot.to_string(),
            "repository": location,
        })
    };
    match format {
        Format::Table => table::write(
            out,
            ["CREATED", "ID", "OF", "NODE", "SNAPSHOT"],
            backups.iter().map(cells),
        )?,
        Format::Json => table::write_json(out, &Vec::from_iter(backups.iter().map(object)))?,
    }
    Ok(())
}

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
use crate::operations::volume_backup::catalog::{Backup, Catalog};
use crate::operations::volume_backup::policy::Policy;
use crate::operations::volume_backup::save;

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
    for save::Report { label, outcome } in reports {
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
    ensure!(
        failures.is_empty(),
        "failed to back up {}",
        failures.join("; ")
    );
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

pub(super) async fn list(
    catalog: &Catalog,
    format: Format,
    out: &mut dyn Write,
) -> anyhow::Result<()> {
    let backups = all(catalog).await?;
    let cells = |it: &Backup| {
        [
            format!("{:.0}", it.time),
            it.short_id().to_owned(),
            it.label().to_owned(),
            it.node.clone(),
            it.snapshot.to_string(),
        ]
    };
    let object = |it: &Backup| {
        json!({
            "created": it.time, "id": it.id, "of": it.label(), "node": it.node, "snapshot": it.snapshot.to_string(),
            "repository": catalog.location(&it.repository),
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

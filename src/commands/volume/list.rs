//! `pintle volume list`.

use std::io::Write;

use addons::local_volume::{Record, VolumeType};
use indicatif::HumanBytes;
use jiff::Timestamp;
use serde::Serialize;

use super::inventory::{Entry, Inventory, Status};
use crate::host::progress::{Progress, warn};
use crate::host::table::{self, Format};

#[derive(clap::Args)]
pub(super) struct List {
    /// Output format
    #[arg(short, long, value_enum, default_value_t)]
    output: Format,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Row<'a> {
    name: &'a str,
    #[serde(flatten)]
    record: &'a Record,
    status: Status,
    damaged: bool,
    outdated: bool,
    /// The bytes that it takes on the node's disk.
    disk_usage: Option<u64>,
    path: String,
    deleted: Option<String>,
}

impl List {
    pub(super) fn run(&self, node: &Inventory, out: &mut dyn Write) -> anyhow::Result<()> {
        let progress = Progress::shown();
        progress.step("Measuring the volumes");
        let rows: Vec<Row<'_>> = node.entries.iter().map(Row::of).collect();
        drop(progress);
        let header = [
            "NAME", "CLAIM", "TYPE", "SIZE", "ON DISK", "POLICY", "STATUS",
        ];
        match self.output {
            Format::Json => table::write_json(out, &rows)?,
            Format::Table => table::write(out, header, rows.iter().map(Row::cells))?,
        }
        if let Err(error) = node.cluster() {
            warn(&format!(
                "missing and orphaned volumes are not recognized: {error}"
            ));
        }
        if let Ok(cluster) = node.cluster() {
            for conflict in cluster.conflicts(&node.volumes) {
                warn(&conflict);
            }
        }
        for error in &node.unreadable {
            warn(&error.to_string());
        }
        if node.volumes.is_overcommitted() {
            warn(
                "sparse images may grow by more than the disk has free, and lose writes if it fills up",
            );
        }
        Ok(())
    }
}

impl<'a> Row<'a> {
    fn of(entry: &'a Entry) -> Self {
        let (disk, record) = (&entry.disk, &entry.record);
        let exists = !matches!(entry.status, Status::Missing | Status::Pending);
        let used = exists.then(|| kubelet::volume::disk_usage(disk.path()).ok());
        let deleted = entry.trashed.as_ref().map(|it| it.time);
        Self {
            name: disk.name(),
            record,
            status: entry.status,
            damaged: exists && disk.is_damaged(record.volume_type),
            outdated: entry.is_outdated,
            disk_usage: used.flatten().map(i64::unsigned_abs),
            path: disk.path().display().to_string(),
            deleted: deleted.as_ref().map(Timestamp::to_string),
        }
    }

    fn cells(&self) -> [String; 7] {
        let record = self.record;
        let is_directory = record.volume_type == VolumeType::Directory;
        let note = match self.damaged {
            true => ",Damaged",
            false if is_directory && self.disk_usage > Some(record.size) => ",SizeExceeded",
            false => "",
        };
        let bytes = |bytes| HumanBytes(bytes).to_string();
        [
            self.name.to_owned(),
            Some(&*record.claim)
                .filter(|it| !it.is_empty())
                .unwrap_or("-")
                .to_owned(),
            record.volume_type.name().to_owned(),
            bytes(record.size),
            self.disk_usage.map_or_else(|| "-".to_owned(), bytes),
            format!("{:?}", record.reclaim_policy),
            format!("{:?}{note}", self.status),
        ]
    }
}

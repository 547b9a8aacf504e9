//! The backup settings, which last from one start to the next. An omitted flag neither deletes snapshots nor stops
//! taking or protecting them.

#[cfg(test)]
mod tests;

use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use clap::builder::BoolishValueParser;

use super::encryption::Encryption;
use super::target::Target;
use crate::state::cluster_record::{ClusterRecord, LocalCopy};
use snapshots::s3::S3Flags;

/// The flags that change those settings.
#[derive(clap::Args, Clone)]
pub(super) struct PolicyFlags {
    /// Time between scheduled snapshots; 0 turns them off, and later starts remember it [default: 12h]
    #[arg(long, value_parser = gocompat::duration::parse_non_negative)]
    snapshot_interval: Option<Duration>,
    /// Archive every write, so that `pintle snapshot restore --to` can restore any time since the oldest scheduled
    /// snapshot; writes everything to disk twice, until a start with --point-in-time-restore=false
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true",
        value_parser = BoolishValueParser::new(), hide_possible_values = true)]
    point_in_time_restore: Option<bool>,
    /// Number of this server's scheduled snapshots to keep, locally and in S3; later starts remember it [default: 5]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    snapshot_retention: Option<u16>,
    #[command(flatten)]
    encryption: Encryption,
    #[command(flatten)]
    pub(super) target: Target,
    /// Forget the --s3 flags of earlier starts
    #[arg(long, conflicts_with = "s3_bucket")]
    no_snapshot_upload: bool,
}

impl PolicyFlags {
    /// Applies the flags to the data directory's record.
    pub(super) fn record(&self, data_dir: &Path) -> anyhow::Result<()> {
        let recorded = Target::recorded(data_dir).context(
            "the backup settings are unknown: delete their file, and start with all --snapshot and --s3 flags",
        )?;
        self.applied_to(recorded, data_dir).record(data_dir)
    }

    /// The settings of this start, also before they are recorded. [`PolicyFlags::record`] reports a damaged record.
    pub(super) fn settings(&self, data_dir: &Path) -> Target {
        self.applied_to(Target::recorded(data_dir).unwrap_or_default(), data_dir)
    }

    /// The recorded settings, with the cluster's recipients unless this start has a flag for those.
    pub(super) fn in_cluster(
        &self,
        record: &ClusterRecord,
        data_dir: &Path,
    ) -> anyhow::Result<Target> {
        let mut target = Target::recorded(data_dir)?;
        if self.encryption.recipients().is_none() {
            target.follow_recipients(record);
        }
        Ok(target)
    }

    fn applied_to(&self, mut target: Target, data_dir: &Path) -> Target {
        // Release 0.1.3 has its schedule only in its entry.
        let copy = LocalCopy::of_present_cluster(data_dir);
        if let Some(own) = copy.as_ref().and_then(LocalCopy::own) {
            target.take_missing_schedule(&Target::of_server(own));
        }
        target.interval = self.snapshot_interval.or(target.interval);
        target.point_in_time_restore = self.point_in_time_restore.or(target.point_in_time_restore);
        target.retention = self.snapshot_retention.or(target.retention);
        if let Some(recipients) = self.encryption.recipients() {
            target.set_encryption(recipients);
        }
        if self.no_snapshot_upload {
            target.s3 = S3Flags::default();
        }
        target.s3 = self.target.s3.clone().or(target.s3);
        target.snapshot_dir = self.target.snapshot_dir.clone().or(target.snapshot_dir);
        target
    }
}

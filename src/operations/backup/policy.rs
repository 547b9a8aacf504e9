//! The backup settings that last from one start to the next: directory, retention, recipients and bucket. An omitted
//! flag neither deletes snapshots nor stops protecting them.

#[cfg(test)]
mod tests;

use std::path::Path;

use anyhow::Context as _;

use super::encryption::Recipients;
use super::s3::S3Flags;
use super::target::Target;

/// The flags that change those settings.
#[derive(clap::Args, Clone)]
pub(super) struct PolicyFlags {
    /// Number of this server's scheduled snapshots to keep, locally and in S3; later starts remember it [default: 5]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    snapshot_retention: Option<u16>,
    #[command(flatten)]
    recipients: Recipients,
    /// Forget the --snapshot-recipient of earlier starts
    #[arg(long, conflicts_with = "keys")]
    no_snapshot_encryption: bool,
    #[command(flatten)]
    pub(super) target: Target,
    /// Forget the --s3-bucket of earlier starts
    #[arg(long, conflicts_with = "s3_bucket")]
    no_snapshot_upload: bool,
}

impl PolicyFlags {
    /// Applies the flags to the data directory's record.
    pub(super) fn record(&self, data_dir: &Path) -> anyhow::Result<()> {
        let recorded = Target::recorded(data_dir).context(
            "the backup settings are unknown: delete their file, and start with all --snapshot and --s3 flags",
        )?;
        let mut target = self.target.clone();
        target.retention = self.snapshot_retention.or(recorded.retention);
        target.recipients.clone_from(&self.recipients.keys);
        if target.recipients.is_empty()
            && !self.no_snapshot_encryption
            && !recorded.recipients.is_empty()
        {
            tracing::info!("encrypting snapshots as before; --no-snapshot-encryption stops that");
            target.recipients = recorded.recipients;
        }
        let unset = S3Flags::default();
        if target.s3 == unset && !self.no_snapshot_upload && recorded.s3 != unset {
            tracing::info!("uploading snapshots as before; --no-snapshot-upload stops that");
            target.s3 = recorded.s3;
        }
        target.snapshot_dir = target.snapshot_dir.or(recorded.snapshot_dir);
        target.record(data_dir)
    }
}

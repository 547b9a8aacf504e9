//! The settings of scheduled snapshots. The flags have the names of a server's.

use std::path::{Path, PathBuf};
use std::time::Duration;

use snapshots::encryption::parse_recipient;
use snapshots::s3::{Lookup, S3Flags, Unavailable};

use super::Error;
use super::settings::Settings;

/// When snapshots are taken, and where they go.
#[derive(Debug, Clone)]
pub struct Schedule {
    /// `--snapshot-interval`.
    pub interval: Duration,
    /// `--snapshot-dir`, or its default.
    pub dir: PathBuf,
    /// `--snapshot-retention`.
    pub retention: usize,
    /// `--snapshot-recipient`.
    pub recipients: Vec<String>,
    /// The `--s3` flags.
    pub s3: S3Flags,
}

/// Reads the schedule, if there is one.
pub(super) fn of(settings: &Settings, data_dir: &Path) -> Result<Option<Schedule>, Error> {
    let text = |name| Some(settings.text(name).to_owned()).filter(|it| !it.is_empty());
    let invalid = |why: &str| Err(Error::Invalid(why.to_owned()));
    let s3 = S3Flags {
        bucket: text("s3-bucket"),
        endpoint: text("s3-endpoint"),
        bucket_lookup_type: match settings.text("s3-bucket-lookup-type") {
            "dns" => Some(Lookup::Dns),
            "path" => Some(Lookup::Path),
            _ => None,
        },
        prefix: text("s3-prefix"),
        region: text("s3-region"),
        ca_file: text("s3-ca-file").map(PathBuf::from),
        credentials_file: text("s3-credentials-file").map(PathBuf::from),
    };
    let keys = settings.list("snapshot-recipient").iter();
    let keys = keys.map(|key| key.trim()).filter(|key| !key.is_empty());
    let recipients: Result<Vec<_>, _> = keys.map(parse_recipient).collect();
    let recipients =
        recipients.map_err(|why| Error::Invalid(format!("--snapshot-recipient: {why}")))?;
    let dir = text("snapshot-dir").map(PathBuf::from);
    let nanos = settings.int("snapshot-interval");
    if nanos == 0 {
        let is_expected = dir.is_some() || s3.bucket.is_some() || !recipients.is_empty();
        return match is_expected && !settings.is_given("snapshot-interval") {
            true => invalid("no snapshots are taken without --snapshot-interval"),
            false => Ok(None),
        };
    }
    let interval = Duration::from_nanos(u64::try_from(nanos).unwrap_or(0));
    if interval < Duration::from_secs(1) {
        return invalid("--snapshot-interval must be 0 or at least 1s");
    }
    let Ok(retention @ 1..) = u16::try_from(settings.uint("snapshot-retention")) else {
        return invalid("--snapshot-retention must be between 1 and 65535");
    };
    let allows_plain = settings.bool("no-snapshot-encryption");
    if allows_plain && !recipients.is_empty() {
        return invalid("--no-snapshot-encryption contradicts --snapshot-recipient");
    }
    if s3.bucket.is_some() && recipients.is_empty() && !allows_plain {
        return invalid(
            "snapshots are not uploaded unless they are encrypted: pass --snapshot-recipient, or --no-snapshot-encryption",
        );
    }
    // Unreadable credentials stop the uploads, not the member.
    if let Some(error) = s3.client().err().filter(|it| !it.is::<Unavailable>()) {
        return invalid(&format!("{error:#}"));
    }
    Ok(Some(Schedule {
        interval,
        dir: dir.unwrap_or_else(|| data_dir.join("snapshots")),
        retention: retention.into(),
        recipients,
        s3,
    }))
}

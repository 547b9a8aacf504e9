//! Log rotation settings of `--log-rotation-config-json`: maximum file size and retention.

use osutil::log_file;
use serde::Deserialize;

use super::Error;

const MEGABYTES_DEFAULT: u64 = 100;

/// The settings, by the names and in the units of the library that etcd uses (lumberjack).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct Rotation {
    /// The size in MiB at which a file is rotated; 0 means 100.
    #[serde(rename = "maxsize")]
    megabytes: u64,
    /// Days for which a file is kept; 0 forever.
    #[serde(rename = "maxage")]
    days: u64,
    /// How many files are kept; 0 for all.
    #[serde(rename = "maxbackups")]
    backups: usize,
    /// Whether rotated file names use local time instead of UTC.
    #[serde(rename = "localtime")]
    local_time: bool,
    /// Whether rotated files are compressed.
    compress: bool,
}

impl Rotation {
    /// Parses the flag's JSON value.
    ///
    /// # Errors
    /// The input is invalid; the message is etcd's.
    pub(super) fn parse(text: &str) -> Result<Self, Error> {
        let why = match serde_json::from_str(text) {
            Ok(rotation) => return Ok(rotation),
            Err(error) if error.is_eof() => "unexpected end of JSON input".to_owned(),
            Err(error) => error.to_string(),
        };
        Err(Error::Invalid(format!(
            "improperly formatted log rotation config: {why}"
        )))
    }
}

impl From<Rotation> for log_file::Rotation {
    fn from(rotation: Rotation) -> Self {
        let megabytes = match rotation.megabytes {
            0 => MEGABYTES_DEFAULT,
            given => given,
        };
        Self {
            max_bytes: megabytes.saturating_mul(1024 * 1024),
            max_days: u32::try_from(rotation.days).unwrap_or(u32::MAX),
            max_backups: rotation.backups,
            compress: rotation.compress,
            local_time: rotation.local_time,
        }
    }
}

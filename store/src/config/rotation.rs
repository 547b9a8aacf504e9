//! Log rotation settings of `--log-rotation-config-json`: maximum file size and retention.

use serde::Deserialize;

/// The settings, by the names and in the units of the library that etcd uses (lumberjack).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct Rotation {
    /// The size in MiB at which a file is rotated; 0 means 100.
    #[serde(rename = "maxsize")]
    megabytes: u64,
    /// Days for which a file is kept; 0 forever.
    #[serde(rename = "maxage")]
    pub days: u64,
    /// How many files are kept; 0 for all.
    #[serde(rename = "maxbackups")]
    pub backups: usize,
    /// Whether rotated file names use local time instead of UTC.
    #[serde(rename = "localtime")]
    pub local_time: bool,
    /// Whether rotated files are compressed.
    pub compress: bool,
}

impl Rotation {
    const MEGABYTES_DEFAULT: u64 = 100;

    /// The size in bytes at which a file is rotated.
    #[must_use]
    pub fn bytes_max(&self) -> u64 {
        let megabytes = match self.megabytes {
            0 => Self::MEGABYTES_DEFAULT,
            given => given,
        };
        megabytes.saturating_mul(1024 * 1024)
    }

    /// Parses the flag's JSON value.
    ///
    /// # Errors
    /// The input is invalid; the message is etcd's.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let why = match serde_json::from_str(text) {
            Ok(rotation) => return Ok(rotation),
            Err(error) if error.is_eof() => "unexpected end of JSON input".to_owned(),
            Err(error) => error.to_string(),
        };
        Err(format!("improperly formatted log rotation config: {why}"))
    }
}

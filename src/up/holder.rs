//! Which container runtime has the pods of this machine: whoever ends them later has to know.
//!
//! It stands in a file of the data directory from the first start of a node until its pods are ended.

use std::fs;
use std::io;
use std::path::Path;

use anyhow::{Context, bail};
use osutil::fs::write_private;

pub(super) const NAME: &str = "pintle.runtime";
/// What stands there for the embedded one.
const EMBEDDED: &str = "embedded";

/// A container runtime.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Holder {
    /// The one in this binary.
    Embedded,
    /// Another one, by its socket: `unix:///run/containerd/containerd.sock`.
    Other(String),
}

impl Holder {
    /// By what `--container-runtime-endpoint` says.
    pub(crate) fn new(endpoint: Option<&str>) -> Self {
        endpoint.map_or(Self::Embedded, |endpoint| Self::Other(endpoint.to_owned()))
    }

    /// Who has pods here, if anybody.
    ///
    /// # Errors
    /// The file cannot be read.
    pub(crate) fn find(data_dir: &Path) -> anyhow::Result<Option<Self>> {
        let path = data_dir.join(NAME);
        match fs::read_to_string(&path) {
            // Release 565fbf1 did not fsync the file, so a power cut could leave it empty.
            Ok(text) if text == EMBEDDED || text.is_empty() => Ok(Some(Self::Embedded)),
            Ok(text) => Ok(Some(Self::Other(text))),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error).with_context(|| format!("read {}", path.display())),
        }
    }

    /// Notes that it gets the pods.
    ///
    /// # Errors
    /// Another one has them; the file cannot be written.
    pub(crate) fn note(&self, data_dir: &Path) -> anyhow::Result<()> {
        match Self::find(data_dir)? {
            Some(holder) if holder == *self => Ok(()),
            Some(holder) => bail!(
                "the pods of this node are at another container runtime ({}): go on with that one, \
                 or end them by `pintle down`",
                holder.name()
            ),
            None => write_private(&data_dir.join(NAME), self.name().as_bytes())
                .context("note the runtime"),
        }
    }

    /// Notes that nobody has pods any more.
    ///
    /// # Errors
    /// The file cannot be removed.
    pub(crate) fn forget(data_dir: &Path) -> anyhow::Result<()> {
        fs::remove_file(data_dir.join(NAME)).context("forget the runtime")
    }

    fn name(&self) -> &str {
        match self {
            Self::Embedded => EMBEDDED,
            Self::Other(endpoint) => endpoint,
        }
    }
}

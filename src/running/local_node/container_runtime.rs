//! The record of which container runtime, embedded or external, runs this node's pods; `pintle down` needs it to stop
//! them.
//!
//! It is a file in the data directory that exists from a node's first start until its pods are stopped.

use std::fs;
use std::io;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, bail};
use osutil::fs::write_private;

use crate::state::data_dir::HERE;
use crate::state::data_dir::RUNTIME_RECORD as NAME;

/// How often the start checks whether the embedded runtime listens.
pub(super) const RUNTIME_POLL_INTERVAL: Duration = Duration::from_millis(10);
/// The file's content for the embedded runtime.
const EMBEDDED: &str = "embedded";

/// The container runtime that a node uses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ContainerRuntime {
    /// The runtime built into this binary.
    Embedded,
    /// An external runtime, by its CRI endpoint: `unix:///run/containerd/containerd.sock`.
    Other(String),
}

impl ContainerRuntime {
    /// The runtime that `--container-runtime-endpoint` selects.
    pub(crate) fn new(endpoint: Option<&str>) -> Self {
        endpoint.map_or(Self::Embedded, |endpoint| Self::Other(endpoint.to_owned()))
    }

    /// Reads the recorded runtime, if there is one.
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
            Err(error) => Err(error).with_context(|| format!("failed to read {}", path.display())),
        }
    }

    /// Records this runtime in the data directory.
    ///
    /// # Errors
    /// A different runtime is recorded, or the file cannot be written.
    pub(crate) fn note(&self, data_dir: &Path) -> anyhow::Result<()> {
        match Self::find(data_dir)? {
            Some(recorded) if recorded == *self => Ok(()),
            Some(recorded) => bail!(
                "this node's pods run in another container runtime ({}): keep using it, \
                 or stop them with `pintle down{HERE}`",
                recorded.name()
            ),
            None => write_private(&data_dir.join(NAME), self.name().as_bytes())
                .context("failed to record the container runtime"),
        }
    }

    /// Removes the record, once all pods are stopped.
    ///
    /// # Errors
    /// The file cannot be removed.
    pub(crate) fn forget(data_dir: &Path) -> anyhow::Result<()> {
        fs::remove_file(data_dir.join(NAME))
            .context("failed to remove the container runtime record")
    }

    fn name(&self) -> &str {
        match self {
            Self::Embedded => EMBEDDED,
            Self::Other(endpoint) => endpoint,
        }
    }
}

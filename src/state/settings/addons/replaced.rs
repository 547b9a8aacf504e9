//! The essential add-ons that a cluster has turned off: pod network, kube-proxy and DNS.
//!
//! A node needs to know them before it starts, also while no server responds. So it learns them when it joins, records
//! them, and restarts when the servers publish others.

use std::collections::BTreeSet;
use std::path::Path;
use std::{fs, io};

use anyhow::Context as _;
use clap::ValueEnum as _;
use kube::Client;

use super::Addon;

/// One name on each line. A cluster that has never turned one off has no such file.
pub(crate) const RECORD: &str = "pki/replaced-addons";

/// A set of essential add-ons.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Replaced(BTreeSet<Addon>);

impl Replaced {
    pub(crate) fn has(&self, addon: Addon) -> bool {
        self.0.contains(&addon)
    }

    /// Skips the names of other add-ons, and those of later releases.
    pub(crate) fn named<'a>(names: impl IntoIterator<Item = &'a str>) -> Self {
        names
            .into_iter()
            .filter_map(|it| Addon::from_str(it, false).ok())
            .collect()
    }

    pub(crate) fn read(data_dir: &Path) -> anyhow::Result<Self> {
        match fs::read_to_string(data_dir.join(RECORD)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Self::default()),
            text => Ok(Self::named(
                text.with_context(|| format!("failed to read {RECORD}"))?
                    .lines(),
            )),
        }
    }

    pub(crate) fn record(&self, data_dir: &Path) -> anyhow::Result<()> {
        if Self::read(data_dir)? == *self {
            return Ok(());
        }
        let (path, text) = (
            data_dir.join(RECORD),
            String::from_iter(self.0.iter().map(|it| it.name() + "\n")),
        );
        osutil::fs::create_private_dir(osutil::fs::parent(&path))
            .and_then(|()| osutil::fs::write_private(&path, text.as_bytes()))
            .with_context(|| format!("failed to write {}", path.display()))
    }

    /// Completes when the servers have published another set, and that is recorded.
    pub(crate) async fn changed(&self, client: Client, data_dir: &Path) -> anyhow::Result<()> {
        let differs = |names: Vec<&str>| Some(Self::named(names)).filter(|it| it != self);
        let published = addons::switches::wait_for(client, differs).await;
        tracing::warn!(disabled = ?published.0, "the servers' --disable has changed, restarting");
        published.record(data_dir)
    }
}

impl FromIterator<Addon> for Replaced {
    fn from_iter<T: IntoIterator<Item = Addon>>(addons: T) -> Self {
        Self(addons.into_iter().filter(|it| it.is_essential()).collect())
    }
}

//! `pintle cluster delete`.

use std::io::Write;

use anyhow::ensure;

use crate::host::progress::warn;
use crate::local_cluster::lifecycle;
use crate::local_cluster::state::{Name, StateDir};

#[derive(clap::Args)]
pub(super) struct Delete {
    /// Names of the clusters
    #[arg(required_unless_present = "all", value_name = "NAME")]
    names: Vec<Name>,
    /// Delete every cluster in the state directory
    #[arg(long, conflicts_with = "names")]
    all: bool,
}

impl Delete {
    /// Deletes as many of the clusters as it can. One that does not exist is no failure.
    pub(super) async fn run(&self, state: &StateDir, out: &mut dyn Write) -> anyhow::Result<()> {
        let existing = state.names()?;
        let names = if self.all { &existing } else { &self.names };
        let mut failures = Vec::new();
        for name in names {
            if !existing.contains(name) {
                warn(&format!("there is no cluster {name}"));
                continue;
            }
            match lifecycle::delete(state, name).await {
                Ok(()) => writeln!(out, "Deleted the cluster {name}.")?,
                // Another command has deleted it meanwhile.
                Err(error) if state.find(name).is_none() => warn(&format!("{error:#}")),
                Err(error) => failures.push(format!("failed to delete {name}: {error:#}")),
            }
        }
        ensure!(failures.is_empty(), "{}", failures.join("; "));
        Ok(())
    }
}

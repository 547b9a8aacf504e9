//! `pintle cluster delete`.

use std::io::Write;

use anyhow::ensure;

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
    /// Succeed even if a cluster does not exist
    #[arg(long)]
    ignore_not_found: bool,
}

impl Delete {
    /// Deletes as many of the clusters as it can.
    pub(super) async fn run(&self, state: &StateDir, out: &mut dyn Write) -> anyhow::Result<()> {
        let names = if self.all {
            state.names()?
        } else {
            self.names.clone()
        };
        let may_be_missing = self.ignore_not_found || self.all;
        let mut failures = Vec::new();
        for name in &names {
            match lifecycle::delete(state, name).await {
                Ok(()) => writeln!(out, "Deleted the cluster {name}.")?,
                Err(error) if state.names()?.contains(name) => {
                    failures.push(format!("failed to delete {name}: {error:#}"));
                }
                Err(_) if may_be_missing => {}
                Err(error) => failures.push(format!("{error:#}")),
            }
        }
        ensure!(failures.is_empty(), "{}", failures.join("; "));
        Ok(())
    }
}

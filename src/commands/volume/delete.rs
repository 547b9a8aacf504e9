//! `pintle volume delete`.

use std::io::Write;

use anyhow::{Context as _, bail};

use super::inventory::{Entry, Inventory, Status};
use crate::host::progress::Progress;
use crate::state::data_dir::HERE;

#[derive(clap::Args)]
pub(super) struct Delete {
    /// Names as `pintle volume list` shows them
    #[arg(required = true)]
    volumes: Vec<String>,
}

impl Delete {
    pub(super) fn run(&self, node: &Inventory, out: &mut dyn Write) -> anyhow::Result<()> {
        let entries = self.volumes.iter().map(|name| deletable(node, name));
        let trash = node.volumes.trash();
        // Nothing is deleted unless all can be.
        for entry in entries.collect::<anyhow::Result<Vec<_>>>()? {
            let name = entry.disk.name();
            let Some(trashed) = &entry.trashed else {
                let trashed = trash.discard(&mut entry.disk.lock()?)?;
                writeln!(out, "Moved {name} to the trash as {trashed}.")?;
                continue;
            };
            let progress = Progress::shown();
            progress.step("Deleting");
            trash.purge(trashed)?;
            drop(progress);
            writeln!(out, "Deleted {name}.")?;
        }
        Ok(())
    }
}

fn deletable<'a>(node: &'a Inventory, name: &str) -> anyhow::Result<&'a Entry> {
    let entry = node.entries.iter().find(|it| it.disk.name() == name);
    let entry = entry.with_context(|| {
        format!("this node has no volume {name}: see `pintle volume list{HERE}`")
    })?;
    let (volume, claim) = (&entry.record.persistent_volume, &entry.record.claim);
    if entry.status != Status::Trashed {
        node.cluster()?;
    }
    match entry.status {
        Status::Trashed | Status::Orphaned => Ok(entry),
        Status::InUse => bail!("a pod uses {name}"),
        Status::Released => {
            bail!("{name} has a PersistentVolume: run `kubectl delete pv {volume}` first")
        }
        _ => bail!("{name} has a PersistentVolume: delete its claim {claim} instead"),
    }
}

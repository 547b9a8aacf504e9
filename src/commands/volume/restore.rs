//! `pintle volume restore`.

use std::io::Write;

use addons::local_volume::Record;
use anyhow::{bail, ensure};

use super::generations::Generations;
use super::inventory::{Entry, Inventory, Status};
use crate::host::progress::warn;
use crate::operations::volumes::split_claim;
use crate::state::data_dir::HERE;

#[derive(clap::Args)]
pub(super) struct Restore {
    /// The volume's name, or its former claim as NAMESPACE/NAME
    volume: String,
    /// The claim to reserve it for, as NAMESPACE/NAME [default: its former claim]
    #[arg(long, value_name = "CLAIM")]
    claim: Option<String>,
    /// Replace a volume of the same name that is not empty; its files go to the trash
    #[arg(long)]
    replace: bool,
    /// If its PersistentVolume is on another node, replace it with one on this node; the data there stays
    #[arg(long = "move")]
    moves: bool,
    /// Use this copy although the volume has a newer one, which then counts as outdated
    #[arg(long)]
    accept_outdated: bool,
}

impl Restore {
    pub(super) async fn run(&self, node: &Inventory, out: &mut dyn Write) -> anyhow::Result<()> {
        let cluster = node.cluster()?;
        let entry = node.find(&self.volume, Status::is_detached)?;
        match entry.status {
            Status::Missing | Status::Pending => bail!(
                "{} has no data on this node: name a volume in the trash, or use `pintle volume import{HERE}`",
                self.volume
            ),
            status => ensure!(
                status.is_detached() || entry.is_outdated || self.accept_outdated,
                "{} has its PersistentVolume and needs no restore",
                self.volume
            ),
        }
        let name = entry.directory();
        let existing = cluster.find(name);
        ensure!(
            existing.is_none_or(|it| !it.is_deletable),
            "the PersistentVolume of {name} is being deleted: try again when it is gone"
        );
        let moved = cluster.find_elsewhere(name);
        let is_claimed = existing.is_some_and(|it| !it.is_released);
        ensure!(
            !is_claimed || self.claim.is_none(),
            "the PersistentVolume of {name} already has a claim"
        );
        let record = self.record(entry, existing.map(|it| &it.record));
        let needs_adoption = !is_claimed || moved.is_some();
        if needs_adoption {
            cluster.check_admin()?;
            ensure!(
                !record.claim.is_empty(),
                "the claim of {name} is not recorded: pass --claim"
            );
            split_claim(&record.claim)?;
        }
        if let Some(volume) = moved {
            cluster.check_move(volume, self.moves).await?;
        }
        let generations = Generations::read(node, name).await?;
        if entry.disk.generation()? < generations.highest && !self.accept_outdated {
            ensure!(
                moved.is_some(),
                "{} is outdated, since the volume was moved: restore the newest copy on its node, or pass \
                 --accept-outdated to use this one",
                entry.disk.name()
            );
            warn("this copy is not known to have the volume's newest data");
        }
        let generation = generations.next(moved.is_some());
        if entry.trashed.is_some() {
            let restored = entry.disk.lock()?;
            let old = node.lock_for_replacement(name, self.replace)?;
            if !needs_adoption {
                restored.set_generation(generation)?;
            }
            node.replace(name, restored, old, self.replace, out)?;
        } else if !needs_adoption {
            entry.disk.lock()?.set_generation(generation)?;
        }
        let next = if needs_adoption {
            let disk = node.volumes.disk(name).lock()?;
            cluster.adopt(&disk, &record, generation).await?
        } else {
            format!("The claim {} has it.", record.claim)
        };
        Ok(writeln!(out, "Restored {name}. {next}")?)
    }

    /// The settings of its new PV: those of its current one, or else the recorded ones.
    fn record(&self, entry: &Entry, current: Option<&Record>) -> Record {
        let mut record = current.unwrap_or(&entry.record).clone();
        record.volume_type = entry.record.volume_type;
        record.claim = self.claim.clone().unwrap_or(record.claim);
        record
    }
}

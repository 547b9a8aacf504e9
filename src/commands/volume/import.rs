//! `pintle volume import`. The archive is unpacked into a new volume, which replaces the old one when it is complete.

use std::fs::File;
use std::io::{IsTerminal as _, Read, Write};
use std::path::{Path, PathBuf};

use addons::local_volume::{Record, Volume};
use anyhow::{Context as _, ensure};

use super::archive;
use super::generations::Generations;
use super::inventory::{Inventory, Status, with_files};

#[derive(clap::Args)]
pub(super) struct Import {
    /// The volume's name, or its claim as NAMESPACE/NAME; a claim without a volume gets one on this node
    volume: String,
    /// A tar archive, plain or gzip-compressed, or - for standard input
    file: PathBuf,
    /// Replace a volume that is not empty; its files go to the trash
    #[arg(long)]
    replace: bool,
    /// If the PersistentVolume is on another node, replace it with one on this node; the old data stays there
    #[arg(long = "move")]
    moves: bool,
}

impl Import {
    pub(super) async fn run(&self, node: &Inventory, out: &mut dyn Write) -> anyhow::Result<()> {
        let (input, length) = self.open()?;
        if self.moves {
            node.cluster()?;
        }
        let moved = node
            .cluster()
            .ok()
            .and_then(|it| it.find_elsewhere(&self.volume));
        if let Some(volume) = moved {
            node.cluster()?.check_move(volume, self.moves).await?;
        }
        let (name, record) = self.target(node).await?;
        let generation = Generations::read(node, &name).await?.next(moved.is_some());
        let old = node.lock_for_replacement(&name, self.replace)?;
        let new = node.volumes.stage(&record)?;
        let disk = std::fs::File::open(new.path())?;
        if let Err(error) = with_files(&new, |files| archive::extract(input, length, files, &disk))
        {
            // Otherwise the node's agent removes it.
            _ = new.remove();
            return Err(error.context("nothing was imported"));
        }
        // A moved copy is the newest only once it gets the PV.
        if moved.is_none() {
            new.set_generation(generation)?;
        }
        node.replace(&name, new, old, self.replace, out)?;
        writeln!(out, "Imported {name}.")?;
        let Some(volume) = moved else {
            return Ok(());
        };
        let moving = async {
            // A pod may have started on the other node meanwhile.
            node.cluster()?.check_move(volume, true).await?;
            let disk = node.volumes.disk(&name).lock()?;
            node.cluster()?.adopt(&disk, &record, generation).await
        };
        let next = moving.await.with_context(|| {
            let data_dir = osutil::fs::parent(&node.kubelet_root);
            let restore =
                crate::state::data_dir::command(&format!("volume restore {name} --move"), data_dir);
            format!("failed to move the PersistentVolume; finish with {restore}")
        })?;
        Ok(writeln!(
            out,
            "{next} The copy on node {} is orphaned.",
            volume.node
        )?)
    }

    /// The archive, and its length if that is known.
    fn open(&self) -> anyhow::Result<(Box<dyn Read>, Option<u64>)> {
        if self.file == Path::new("-") {
            ensure!(
                !std::io::stdin().is_terminal(),
                "standard input is a terminal: redirect it, or name a file"
            );
            return Ok((Box::new(std::io::stdin()), None));
        }
        let file = File::open(&self.file);
        let file = file.with_context(|| format!("failed to open {}", self.file.display()))?;
        let length = Some(file.metadata()?.len()).filter(|it| *it > 0);
        Ok((Box::new(file), length))
    }

    /// The name and the record of the volume to fill.
    async fn target(&self, node: &Inventory) -> anyhow::Result<(String, Record)> {
        let volume: Volume = match node.cluster().map(|it| (it, it.find(&self.volume))) {
            Ok((_, Some(volume))) => volume.clone(),
            Ok((cluster, None)) if self.volume.contains('/') => {
                cluster.provision(&self.volume).await?
            }
            found => {
                let entry = node.find(&self.volume, |it| it != Status::Trashed);
                let entry = entry.map_err(|error| found.err().unwrap_or(error))?;
                ensure!(entry.trashed.is_none(), "{} is in the trash", self.volume);
                return Ok((entry.disk.name().to_owned(), entry.record.clone()));
            }
        };
        ensure!(!volume.is_deletable, "{} is being deleted", self.volume);
        Ok((volume.directory, volume.record))
    }
}

//! `pintle volume export`.

use std::io::{IsTerminal as _, Write};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use addons::local_volume::Locked;
use anyhow::{Context as _, ensure};

use super::archive;
use super::inventory::{Inventory, Status, with_files};
use super::partial::Partial;
use crate::host::output_owner;

#[derive(clap::Args)]
pub(super) struct Export {
    /// The volume's name, or its claim as NAMESPACE/NAME
    volume: String,
    /// The archive to create, or - for standard output
    file: PathBuf,
    /// Export it although a pod uses it; files that change meanwhile may be inconsistent, as a database's are
    #[arg(long)]
    live: bool,
}

impl Export {
    pub(super) fn run(&self, node: &Inventory, out: &mut dyn Write) -> anyhow::Result<()> {
        // A backup of a claim must not quietly get the data that the claim once had.
        let is_current = |it: Status| !it.is_detached();
        let entry = node.find(&self.volume, is_current)?;
        let (disk, name) = (entry.disk.lock()?, entry.disk.name());
        let is_used = node.is_used(&disk, &entry.record);
        ensure!(
            self.live || !is_used,
            "a pod uses {name}: stop it first, for example by scaling its workload to 0, or pass --live"
        );
        let write = |to: &mut dyn Write| match is_used {
            true => export_live(disk, to),
            false => with_files(&disk, |files| archive::create(files, to, false)),
        };
        if self.file == Path::new("-") {
            ensure!(
                !std::io::stdout().is_terminal(),
                "standard output is a terminal: redirect it, or name a file"
            );
            return write(out);
        }
        let shown = self.file.display();
        ensure!(
            self.file.symlink_metadata().is_err(),
            "{shown} already exists"
        );
        let failed = || format!("failed to write {shown}");
        let mut partial = Partial::create(&self.file).with_context(failed)?;
        write(&mut partial.file)?;
        partial.finish().with_context(failed)?;
        output_owner::hand_over(&self.file);
        Ok(writeln!(out, "Exported {name} to {shown}.")?)
    }
}

/// Exports a volume that a pod has mounted. It releases the lock, for which a pod that replaces that one would wait.
fn export_live(disk: Locked, out: &mut dyn Write) -> anyhow::Result<()> {
    let files = disk.mount()?;
    let identity = || files.metadata().map(|it| (it.dev(), it.ino())).ok();
    let before = identity();
    drop(disk);
    archive::create(&files, out, true)?;
    ensure!(
        identity() == before,
        "the volume was replaced or deleted meanwhile, so the archive may lack files"
    );
    Ok(())
}

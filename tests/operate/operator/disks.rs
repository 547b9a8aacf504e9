//! A machine's disks: a tmpfs each, which is bound into the data directory while it is attached. A power cut loses no
//! write to them, synced or not.

use std::fs;
use std::path::PathBuf;

use harness::machines::Machine;
use harness::netns;

/// Only what is written takes memory.
const SIZE: &str = "4g";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Disk {
    /// The data directory itself.
    Root,
    Store,
    Volumes,
}

impl Disk {
    /// Its path from the data directory.
    fn directory(self) -> &'static str {
        match self {
            Self::Root => "",
            Self::Store => "store",
            Self::Volumes => "volumes",
        }
    }
}

pub(super) struct Disks {
    /// Where they are always mounted, out of Pintle's sight.
    shelf: PathBuf,
    data_dir: PathBuf,
    layout: Vec<Disk>,
    absent: Option<Disk>,
}

impl Disks {
    /// Creates and attaches them.
    pub(super) fn new(machine: &Machine, layout: &[Disk]) -> Self {
        let mut disks = Self {
            shelf: machine.directory().join("disks"),
            data_dir: machine.data_dir(),
            layout: layout.to_vec(),
            absent: None,
        };
        for disk in layout {
            let path = disks.device(*disk);
            let script = format!("mkdir -p {path:?}; mount -t tmpfs -o size={SIZE} disk {path:?}");
            netns::script(&script).unwrap();
        }
        disks.attach_all_but(None);
        disks
    }

    /// Where the files of a part of the data directory are, whether or not its disk is attached.
    pub(super) fn files(&self, part: Disk) -> PathBuf {
        match self.layout.contains(&part) {
            true => self.device(part),
            false => self.device(Disk::Root).join(part.directory()),
        }
    }

    pub(super) fn absent(&self) -> Option<Disk> {
        self.absent
    }

    /// Attaches the disks of a machine that boots.
    pub(super) fn attach_all_but(&mut self, absent: Option<Disk>) {
        self.retire_replaced_store();
        self.absent = absent.filter(|disk| self.layout.contains(disk));
        let present = self.layout.iter().filter(|disk| Some(**disk) != absent);
        present.for_each(|disk| self.attach(*disk));
    }

    /// Attaches the absent disk, and returns whether there was one.
    pub(super) fn attach_absent(&mut self) -> bool {
        self.retire_replaced_store();
        let absent = self.absent.take();
        absent.inspect(|disk| self.attach(*disk)).is_some()
    }

    /// Leaves no free block on a disk.
    pub(super) fn fill(&self, disk: Disk) {
        let path = self.files(disk);
        let path = sys::mount::containing(&path).unwrap().point;
        let stats = rustix::fs::statvfs(&path).unwrap();
        // A size of 0 means no limit. The remount fails if the disk has just grown, hence the loop.
        let used = "$(df -k --output=used . | tail -n 1)";
        let least = stats.f_frsize >> 10;
        netns::script(&format!(
            "cd {path:?}; until mount -o remount,size=$(({used} > 0 ? {used} : {least}))k {path:?}; do :; done"
        ))
        .unwrap();
    }

    pub(super) fn free_all(&self) {
        for disk in &self.layout {
            let path = self.device(*disk);
            netns::script(&format!("mount -o remount,size={SIZE} {path:?}")).unwrap();
        }
    }

    fn device(&self, disk: Disk) -> PathBuf {
        self.shelf.join(format!("{disk:?}"))
    }

    fn attach(&self, disk: Disk) {
        let point = self.data_dir.join(disk.directory());
        fs::create_dir_all(&point).unwrap();
        rustix::mount::mount_bind(self.device(disk), point).unwrap();
    }

    /// An operator who has put a new store in place of an absent disk does not mount that over it.
    fn retire_replaced_store(&mut self) {
        if self.device(Disk::Root).join("store/member").exists() {
            self.layout.retain(|disk| *disk != Disk::Store);
            self.absent.take_if(|disk| *disk == Disk::Store);
        }
    }
}

//! A machine's disks: an ext4 image each, which is bound into the data directory while it is attached. A power cut
//! loses what has not reached the image, as a real one loses the page cache.
//!
//! ```text
//! disks/              a tmpfs, out of Pintle's sight
//!   Root.img          mounted at Root
//!   Root/files        what Pintle sees
//!   Root/filler       takes the free blocks of a full disk
//! ```

use std::fs::{self, File};
use std::path::PathBuf;

use harness::machines::Machine;
use harness::netns;
use rustix::fs::FallocateFlags;

/// Only what is written takes memory.
const SIZE: u64 = 4 << 30;
const FORMAT: &str =
    "mkfs.ext4 -q -m 0 -J size=16 -E lazy_itable_init=1,lazy_journal_init=1,nodiscard";
/// ext4 neither commits its journal by the clock, nor makes up for a missing `fsync` before a rename.
const OPTIONS: &str = "loop,noinit_itable,commit=600,noauto_da_alloc";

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
        let shelf = &disks.shelf;
        netns::script(&format!("mkdir {shelf:?}; mount -t tmpfs disks {shelf:?}")).unwrap();
        for disk in layout {
            let point = disks.mount_point(*disk);
            let image = point.with_extension("img");
            netns::script(&format!(
                "truncate -s {SIZE} {image:?}; {FORMAT} {image:?}
                 mkdir {point:?}; mount -o {OPTIONS} {image:?} {point:?}
                 mkdir {point:?}/files; sync -f {point:?}"
            ))
            .unwrap();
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

    /// Stops all writes to the images, without flushing anything.
    pub(super) fn cut_power(&self) {
        let points = self.layout.iter().map(|disk| self.mount_point(*disk));
        let commands = points.map(|point| format!("xfs_io -x -c shutdown {point:?}\n"));
        netns::script(&String::from_iter(commands)).unwrap();
    }

    /// Mounts the images again after [`Disks::cut_power`], which replays their journals.
    pub(super) fn restore_power(&self) {
        for disk in &self.layout {
            let point = self.mount_point(*disk);
            let image = point.with_extension("img");
            sys::mount::detach(&point).unwrap();
            // The kernel may still hold the old file system. A copy gets a loop device of its own.
            netns::script(&format!(
                "cp --sparse=always {image:?} {image:?}.new; mv {image:?}.new {image:?}
                 mount -o {OPTIONS} {image:?} {point:?}"
            ))
            .unwrap();
        }
    }

    /// Deletes the files of a part of the data directory for good.
    pub(super) fn erase(&self, part: Disk) {
        let files = self.files(part);
        if files.exists() {
            sys::fs::remove_contents(&files).unwrap();
            rustix::fs::syncfs(File::open(files).unwrap()).unwrap();
        }
    }

    /// Leaves no free block on the disk with a part of the data directory.
    pub(super) fn fill(&self, part: Disk) {
        let disk = Some(part).filter(|it| self.layout.contains(it));
        let path = self.mount_point(disk.unwrap_or(Disk::Root)).join("filler");
        let filler = File::options()
            .append(true)
            .create(true)
            .open(path)
            .unwrap();
        // It keeps the blocks that it has got before it fails.
        rustix::fs::fallocate(&filler, FallocateFlags::empty(), 0, SIZE).unwrap_err();
        filler.sync_all().unwrap();
    }

    pub(super) fn free_all(&self) {
        for disk in &self.layout {
            let path = self.mount_point(*disk).join("filler");
            if path.exists() {
                // Blocks are free once the journal is committed.
                File::create(path).unwrap().sync_all().unwrap();
            }
        }
    }

    fn mount_point(&self, disk: Disk) -> PathBuf {
        self.shelf.join(format!("{disk:?}"))
    }

    fn device(&self, disk: Disk) -> PathBuf {
        self.mount_point(disk).join("files")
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

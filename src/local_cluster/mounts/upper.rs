//! The upper layer of a node with private files: all that it has written to the host's directories.
//!
//! ```text
//! files/upper/<path>   one tree for all of the host's file systems, so it stays valid when the host's layout changes
//! files/work/<n>       the work directory of each overlay
//! files/blank/<path>   what the node has in place of a hidden directory of the host; made anew at each start
//! files.img            holds `files` where the state directory's file system cannot, as in a container
//! ```

use std::fs::{self, File};
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::fs::{MetadataExt as _, chown};
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use rustix::fs::XattrFlags;
use rustix::io::Errno;
use rustix::mount::{
    FsMountFlags, FsOpenFlags, MountAttrFlags, fsconfig_create, fsconfig_set_string, fsmount,
    fsopen,
};

use crate::running::local_node::storage;

pub(super) const LAYER: &str = "files/upper";
pub(crate) const IMAGE: &str = "files.img";
const DIRECTORY: &str = "files";
/// These features tie an upper layer to the inodes and paths of the lower one, which the host keeps changing.
const FEATURES_OFF: [&str; 4] = ["index", "metacopy", "redirect_dir", "xino"];

pub(super) struct Upper {
    layer: PathBuf,
    work: PathBuf,
    blank: PathBuf,
    overlays: usize,
}

impl Upper {
    /// Opens the layer in a node's directory, or creates it.
    pub(super) fn open(node_dir: &Path) -> anyhow::Result<Self> {
        let directory = node_dir.join(DIRECTORY);
        let image = node_dir.join(IMAGE);
        let layer = node_dir.join(LAYER);
        fs::create_dir_all(&directory)?;
        if !image.exists() && !layer.exists() && !holds_overlays(&directory)? {
            storage::create(&image, &directory).context(
                "the state directory cannot hold overlays, and an ext4 image in it failed: pass a --state-dir on \
                 ext4, xfs or btrfs, with Linux 5.13 or later",
            )?;
        }
        if image.exists() {
            addons::ext4::mount(&image, &directory)?;
        }
        fs::create_dir_all(&layer)?;
        let blank = directory.join("blank");
        sys::fs::remove_tree(&blank)?;
        fs::create_dir(&blank)?;
        Ok(Self {
            layer,
            blank,
            work: directory.join("work"),
            overlays: 0,
        })
    }

    /// The layer's directory for one of the host. What is missing of it gets the host's owners and modes. There is none
    /// if the node has deleted it, or has put a file or a symlink in its way.
    pub(super) fn directory(&self, path: &Path) -> io::Result<Option<PathBuf>> {
        directory_in(&self.layer, path)
    }

    /// An empty lower layer in place of a directory of the host. Unlike [`Self::hide`], it leaves no mark that would keep
    /// the directory hidden from a later start.
    pub(super) fn blank(&self, path: &Path) -> io::Result<PathBuf> {
        directory_in(&self.blank, path)?.ok_or_else(|| io::ErrorKind::NotADirectory.into())
    }

    /// Keeps the host's files in a directory out of the node's sight.
    pub(super) fn hide(&self, path: &Path) -> io::Result<()> {
        if let Some(own) = self.directory(path)? {
            rustix::fs::setxattr(own, "trusted.overlay.opaque", b"y", XattrFlags::empty())?;
        }
        Ok(())
    }

    /// A detached overlay of `lower` for the node's `point`, unless the layer has no [`Self::directory`] for that.
    pub(super) fn overlay(&mut self, point: &Path, lower: &Path) -> io::Result<Option<OwnedFd>> {
        let Some(upper) = self.directory(point)? else {
            return Ok(None);
        };
        self.overlays += 1;
        let work = self.work.join(self.overlays.to_string());
        fs::create_dir_all(&work)?;
        // By descriptor, as a path may contain the separators of mount options.
        let layers = [
            ("lowerdir", File::open(lower)?),
            ("upperdir", File::open(upper)?),
            ("workdir", File::open(work)?),
        ];
        let overlay = fsopen("overlay", FsOpenFlags::FSOPEN_CLOEXEC)?;
        for (option, directory) in &layers {
            fsconfig_set_string(&overlay, *option, beneath::path_of(directory))?;
        }
        for feature in FEATURES_OFF {
            fsconfig_set_string(&overlay, feature, "off")?;
        }
        fsconfig_create(&overlay)?;
        let flags = FsMountFlags::FSMOUNT_CLOEXEC;
        Ok(Some(fsmount(&overlay, flags, MountAttrFlags::empty())?))
    }
}

fn directory_in(layer: &Path, path: &Path) -> io::Result<Option<PathBuf>> {
    let mut own = layer.to_owned();
    let mut of_host = PathBuf::from("/");
    for name in path.iter().skip(1) {
        own.push(name);
        of_host.push(name);
        match own.symlink_metadata() {
            Ok(found) if found.is_dir() => {}
            Ok(_) => return Ok(None),
            Err(_) => create_like(&own, &of_host)?,
        }
    }
    Ok(Some(own))
}

fn holds_overlays(directory: &Path) -> anyhow::Result<bool> {
    let Err(error) = storage::probe(directory) else {
        return Ok(!refuses_nested_layers(directory)?);
    };
    match Errno::from_io_error(&error) {
        Some(Errno::INVAL) => Ok(false),
        Some(Errno::NODEV) => {
            bail!("the kernel has no overlay: install its module and run `modprobe overlay`")
        }
        _ => Err(error).context(format!(
            "failed to mount an overlay in {}",
            directory.display()
        )),
    }
}

/// Whether the kernel refuses an upper layer inside its lower one. Those before 5.13 do, unless they have the fix from
/// a stable branch. Later ones are not probed, since the unmount syncs the whole disk.
fn refuses_nested_layers(directory: &Path) -> io::Result<bool> {
    let release = fs::read_to_string("/proc/sys/kernel/osrelease")?;
    if !(0..13).any(|minor| release.starts_with(&format!("5.{minor}."))) {
        return Ok(false);
    }
    let root = directory.join("nesting-probe");
    let mut probe = Upper {
        layer: root.join("upper"),
        work: root.join("work"),
        blank: root.join("blank"),
        overlays: 0,
    };
    fs::create_dir_all(&probe.layer)?;
    let mounted = probe.overlay(&root, &root).map(drop);
    sys::fs::remove_tree(&root)?;
    Ok(mounted.is_err_and(|error| Errno::from_io_error(&error) == Some(Errno::LOOP)))
}

fn create_like(directory: &Path, model: &Path) -> io::Result<()> {
    fs::create_dir(directory)?;
    if let Ok(model) = model.metadata() {
        chown(directory, Some(model.uid()), Some(model.gid()))?;
        fs::set_permissions(directory, model.permissions())?;
    }
    Ok(())
}

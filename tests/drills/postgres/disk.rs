//! Disks that a test can fill: ext4 in sparse files.

use std::path::{Path, PathBuf};

use harness::machines::Network;
use harness::netns;

/// Dropping it unmounts it, which frees its loop device. Create it before the machine that uses it.
pub(super) struct Disk {
    /// Where the test reaches it.
    path: PathBuf,
    /// Where the machine does.
    target: Option<PathBuf>,
}

impl Disk {
    pub(super) fn new(network: &Network, size: &str) -> Self {
        let path = network.directory().join("disk");
        netns::script(&format!(
            "truncate -s {size} {0}.img && mkfs.ext4 -q -m0 {0}.img
             mkdir {0} && mount -o loop {0}.img {0}",
            path.display()
        ))
        .unwrap();
        Self { path, target: None }
    }

    /// Mounts a directory of it at `target`.
    pub(super) fn attach(&mut self, target: &Path) {
        let (source, shown) = (self.path.join("pintle"), target.display());
        let source = source.display();
        netns::script(&format!(
            "mkdir -p {source} {shown} && mount --bind {source} {shown}"
        ))
        .unwrap();
        self.target = Some(target.to_owned());
    }

    /// Takes every free block. fallocate leaves a few, and the blocks that ext4 has set aside return at a sync.
    pub(super) fn fill(&self) {
        netns::script(&format!(
            "cd {} && mkdir filler
             for pass in 1 2; do
                 sync -f .
                 fallocate -l 100G filler/$pass || cat /dev/zero >> filler/rest || true
             done",
            self.path.display()
        ))
        .unwrap();
    }

    pub(super) fn free(&self) {
        std::fs::remove_dir_all(self.path.join("filler")).unwrap();
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        for path in self.target.iter().chain([&self.path]) {
            // Otherwise it is unmounted with the test's mount namespace.
            let _ = netns::script(&format!("umount --lazy {}", path.display()));
        }
    }
}

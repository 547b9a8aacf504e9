//! A member's own ext4 file system, which can be slowed, stalled and filled.
//!
//! Its image lies in memory, so that the machine's disk adds no pauses of its own. Mounts and loop devices end with the
//! private mount namespace, however the process ends.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use anyhow::{Context as _, ensure};
use harness::netns::script;
use tempfile::TempDir;

/// Freezes `$1` until the input ends.
const STALL: &str = r#"fsfreeze -f "$1" && echo frozen && read -r; fsfreeze -u "$1""#;
/// Freezes `$1` for 300 ms of every 500 until the input ends. `read` returns more than 128 after a timeout.
const SLOW: &str = r#"pause() { read -r -t "$1"; [ $? -gt 128 ]; }
    echo frozen
    while fsfreeze -f "$1"; do pause 0.3; fsfreeze -u "$1"; pause 0.2 || break; done"#;

/// A mounted file system. Dropping it unmounts it.
pub(super) struct Disk {
    dir: TempDir,
}

/// A frozen or repeatedly frozen file system. Dropping it thaws it.
///
/// A process that writes to a frozen file system cannot be killed. So a helper in a process group of its own does the
/// freezing, and thaws when its input ends, which also happens when this process is killed.
pub(super) struct Freeze(Child);

impl Disk {
    pub(super) fn new() -> anyhow::Result<Disk> {
        let disk = Disk {
            dir: TempDir::with_prefix("pintle-disk-")?,
        };
        let dir = disk.dir.path().display();
        script(&format!(
            "mount -t tmpfs none '{dir}'; cd '{dir}'; mkdir mount; truncate -s 1G image
             mkfs.ext4 -q -m 0 -E lazy_journal_init=1 image; mount -o loop,noinit_itable image mount"
        ))
        .context("failed to mount a file system on a loop device")?;
        Ok(disk)
    }

    pub(super) fn path(&self) -> PathBuf {
        self.dir.path().join("mount")
    }

    pub(super) fn stall(&self) -> anyhow::Result<Freeze> {
        Freeze::start(STALL, &self.path())
    }

    pub(super) fn slow_down(&self) -> anyhow::Result<Freeze> {
        Freeze::start(SLOW, &self.path())
    }

    /// Takes all free blocks.
    pub(super) fn fill(&self) -> anyhow::Result<()> {
        use rustix::fs::{FallocateFlags, fallocate};
        let file = fs::File::create(self.path().join("filler"))?;
        let mut length = 0;
        for step in [1 << 24, 1 << 18, 1 << 12] {
            loop {
                match fallocate(&file, FallocateFlags::empty(), length, step) {
                    Ok(()) => length += step,
                    Err(rustix::io::Errno::NOSPC) => break,
                    Err(error) => return Err(error).context("failed to fill a disk"),
                }
            }
        }
        Ok(())
    }

    /// Frees what [`Disk::fill`] took.
    pub(super) fn free(&self) -> anyhow::Result<()> {
        fs::remove_file(self.path().join("filler")).context("failed to remove the filler")?;
        // ext4 reuses blocks only after its next commit.
        Ok(rustix::fs::syncfs(fs::File::open(self.path())?)?)
    }

    /// The bytes in use.
    pub(super) fn used(&self) -> anyhow::Result<u64> {
        let stats = rustix::fs::statvfs(self.path())?;
        Ok((stats.f_blocks - stats.f_bfree) * stats.f_frsize)
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        let dir = self.dir.path().display();
        // What is left ends with the mount namespace.
        drop(script(&format!("umount --lazy '{dir}'")));
    }
}

impl Freeze {
    fn start(script: &str, path: &Path) -> anyhow::Result<Freeze> {
        let mut command = Command::new("bash");
        command.args(["-c", script, "bash"]).arg(path);
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut freeze = Freeze(command.process_group(0).spawn()?);
        let mut line = String::new();
        let output = freeze.0.stdout.take().expect("it is piped");
        BufReader::new(output).read_line(&mut line)?;
        ensure!(line == "frozen\n", "failed to freeze {}", path.display());
        Ok(freeze)
    }
}

impl Drop for Freeze {
    fn drop(&mut self) {
        // Waiting closes the input first.
        drop(self.0.wait());
    }
}

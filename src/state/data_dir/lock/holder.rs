//! The process that holds a data directory's lock.
//!
//! The PID in the lock file does not identify it: the number may be stale, or from another PID namespace. A process is
//! the holder only if the kernel says that it took the lock, and if it has that number in its own namespace. The
//! second condition excludes other programs that lock the file, such as `flock` in a backup script.

use std::fs::{self, File, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use rustix::io::Errno;
use rustix::process::{Signal, pidfd_send_signal};

/// A Pintle that held the lock when it was found.
pub(super) struct Holder {
    /// Its PID as `/proc` shows it.
    pub(super) pid: u32,
    /// Its directory in `/proc`, which serves as a pidfd: signals cannot reach a later process with the same PID.
    directory: File,
}

impl Holder {
    /// Searches the processes that this one may inspect.
    pub(super) fn find(lock_file: &Path) -> Option<Self> {
        let recorded: u32 = fs::read_to_string(lock_file).ok()?.trim().parse().ok()?;
        let lock = fs::metadata(lock_file).ok()?;
        let inspect = |pid: u32| {
            let directory = File::open(format!("/proc/{pid}")).ok()?;
            (own_pid(pid)? == recorded && has_locked(pid, &lock)).then_some(Self { pid, directory })
        };
        inspect(recorded).or_else(|| {
            let mut processes = fs::read_dir("/proc").ok()?.flatten();
            processes.find_map(|entry| inspect(entry.file_name().to_str()?.parse().ok()?))
        })
    }

    /// Sends SIGTERM, and SIGCONT so that a suspended process acts on it. One that has exited is no error.
    pub(super) fn terminate(&self) -> io::Result<()> {
        for signal in [Signal::TERM, Signal::CONT] {
            match pidfd_send_signal(&self.directory, signal) {
                Ok(()) | Err(Errno::SRCH) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }
}

/// The PID that a process has in its own namespace.
fn own_pid(pid: u32) -> Option<u32> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    match status.lines().find_map(|line| line.strip_prefix("NSpid:")) {
        Some(pids) => pids.split_whitespace().next_back()?.parse().ok(),
        // The kernel has no PID namespaces.
        None => Some(pid),
    }
}

/// Whether a process has taken an exclusive `flock` on a file, and not merely opened or inherited it.
fn has_locked(pid: u32, file: &Metadata) -> bool {
    let owner = pid.to_string();
    // For example `lock: 1: FLOCK ADVISORY WRITE 4242 fe:00:1234 0 EOF`.
    let is_own_lock = |line: &str| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        matches!(fields[..], ["lock:", _, "FLOCK", _, "WRITE", by, ..] if by == owner)
    };
    let descriptors = fs::read_dir(format!("/proc/{pid}/fdinfo"));
    descriptors.into_iter().flatten().flatten().any(|entry| {
        let target = Path::new(&format!("/proc/{pid}/fd")).join(entry.file_name());
        fs::read_to_string(entry.path()).is_ok_and(|info| info.lines().any(is_own_lock))
            && fs::metadata(target).is_ok_and(|it| (it.dev(), it.ino()) == (file.dev(), file.ino()))
    })
}

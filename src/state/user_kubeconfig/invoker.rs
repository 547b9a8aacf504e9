//! The user who ran sudo.

use std::io;
use std::path::PathBuf;
use std::process::Command;

use rustix::process::{Gid, Uid, geteuid};
use rustix::thread::{set_thread_groups, set_thread_res_gid, set_thread_res_uid};

pub(super) struct Invoker {
    pub(super) uid: u32,
    pub(super) gid: u32,
}

impl Invoker {
    /// `None` without sudo, and in a root shell (`sudo -i`, `sudo -s`), whose kubectl reads root's files.
    pub(super) fn of_sudo() -> Option<Self> {
        let number = |name| std::env::var(name).ok()?.parse::<u32>().ok();
        let (uid, gid) = (number("SUDO_UID")?, number("SUDO_GID")?);
        let command = std::env::var_os("SUDO_COMMAND");
        let is_shell = command.is_some() && command == std::env::var_os("SHELL");
        let is_valid = uid != 0 && uid != u32::MAX && gid != u32::MAX;
        (geteuid().is_root() && is_valid && !is_shell).then_some(Self { uid, gid })
    }

    /// From `/etc/passwd`, or else from a directory service.
    pub(super) fn home(&self) -> Option<PathBuf> {
        let uid = self.uid.to_string();
        let find = |passwd: Vec<u8>| {
            String::from_utf8_lossy(&passwd).lines().find_map(|line| {
                match line.split(':').collect::<Vec<_>>()[..] {
                    [_, _, id, _, _, home, _] if id == uid => Some(PathBuf::from(home)),
                    _ => None,
                }
            })
        };
        let local = std::fs::read("/etc/passwd").ok().and_then(find);
        local.or_else(|| {
            let entry = Command::new("getent").args(["passwd", &uid]).output();
            find(entry.ok()?.stdout)
        })
    }

    /// Runs `work` on a thread that has only this user's rights. New files are the user's, a home directory on NFS is
    /// writable, and a symlink cannot lead to a file of root's.
    pub(super) fn run<T: Send>(&self, work: impl FnOnce() -> T + Send) -> io::Result<T> {
        let (uid, gid) = (Uid::from_raw(self.uid), Gid::from_raw(self.gid));
        let unprivileged = move || {
            set_thread_groups(&[gid])?;
            set_thread_res_gid(gid, gid, gid)?;
            set_thread_res_uid(uid, uid, uid)?;
            Ok(work())
        };
        let done = std::thread::scope(|scope| scope.spawn(unprivileged).join());
        done.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }
}

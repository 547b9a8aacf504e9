//! The user for whom this process works as root, under sudo.
//!
//! When Pintle has [asked for sudo itself](super::sudo), the user's own process waits for this one, and its environment and
//! groups are known. Under plain sudo, only the user is.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;
use std::{env, fs, io};

use procfs::process::Process;
use rustix::process::{Gid, Uid, geteuid};
use rustix::thread::{set_thread_groups, set_thread_res_gid, set_thread_res_uid};

/// The variable with the PID of the caller's waiting process.
pub(crate) const PROCESS_VARIABLE: &str = "PINTLE_CALLER";
/// The programs with which people open a root shell.
const SHELLS: [&str; 9] = [
    "ash", "bash", "dash", "fish", "ksh", "sh", "su", "tcsh", "zsh",
];

static CALLER: LazyLock<Option<Caller>> = LazyLock::new(Caller::find);

/// The user who ran sudo.
pub(crate) struct Caller {
    pub(crate) uid: u32,
    pub(crate) gid: u32,
    pub(crate) groups: Vec<u32>,
    /// `None` under plain sudo, which has dropped it.
    pub(super) environment: Option<BTreeMap<OsString, OsString>>,
}

/// The home directory of the caller, or without one that of this process.
pub(crate) fn home() -> Option<PathBuf> {
    Caller::get().map_or_else(env::home_dir, Caller::home)
}

/// A variable of the caller if the caller's environment is known, and otherwise one of this process.
pub(crate) fn variable(name: &str) -> Option<OsString> {
    match Caller::get().filter(|caller| caller.has_environment()) {
        Some(caller) => caller.variable(name).map(OsStr::to_owned),
        None => env::var_os(name),
    }
}

impl Caller {
    /// Returns `None` without sudo, and in a root shell whose programs read root's files.
    pub(crate) fn get() -> Option<&'static Self> {
        CALLER.as_ref()
    }

    /// The caller of an earlier command.
    pub(crate) fn with_ids(uid: u32, gid: u32, groups: Vec<u32>) -> Self {
        Self {
            uid,
            gid,
            groups,
            environment: None,
        }
    }

    /// Reads the caller from a process, which must belong to the user who ran sudo.
    pub(super) fn of_process(pid: u32) -> io::Result<Self> {
        let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
        let field = |name: &str| {
            let line = status.lines().find_map(|line| line.strip_prefix(name));
            numbers(line.unwrap_or_default())
        };
        let mut caller = Self::of_sudo()
            .filter(|caller| field("Uid:") == [caller.uid; 4])
            .ok_or_else(|| io::Error::other("it does not belong to the user who ran sudo"))?;
        caller.groups = field("Groups:");
        let environment = Process::new(pid.cast_signed()).and_then(|it| it.environ());
        caller.environment = Some(environment.map_err(io::Error::other)?.into_iter().collect());
        Ok(caller)
    }

    /// Whether the caller's variables are known.
    pub(crate) fn has_environment(&self) -> bool {
        self.environment.is_some()
    }

    /// A variable of the caller, if it is known and set.
    pub(crate) fn variable(&self, name: &str) -> Option<&OsStr> {
        let value = self.environment.as_ref()?.get(OsStr::new(name))?;
        Some(value)
    }

    /// The caller's `HOME`, or else the directory in `/etc/passwd` or in a directory service.
    pub(crate) fn home(&self) -> Option<PathBuf> {
        if let Some(home) = self.variable("HOME").filter(|home| !home.is_empty()) {
            return Some(home.into());
        }
        let uid = self.uid.to_string();
        let find = |passwd: Vec<u8>| {
            String::from_utf8_lossy(&passwd).lines().find_map(|line| {
                match line.split(':').collect::<Vec<_>>()[..] {
                    [_, _, id, _, _, home, _] if id == uid => Some(PathBuf::from(home)),
                    _ => None,
                }
            })
        };
        let local = fs::read("/etc/passwd").ok().and_then(find);
        local.or_else(|| {
            let entry = Command::new("getent").args(["passwd", &uid]).output();
            find(entry.ok()?.stdout)
        })
    }

    /// A program with the caller's environment. It must be started within [`Self::run`].
    pub(crate) fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new(program);
        if let Some(environment) = &self.environment {
            command.env_clear().envs(environment);
        } else {
            command.envs(self.home().map(|home| ("HOME", home)));
            command.env("XDG_RUNTIME_DIR", format!("/run/user/{}", self.uid));
        }
        command
    }

    /// Runs `work` on a thread that has only this user's rights. New files are the user's, a home directory on NFS is
    /// writable, and a symlink cannot lead to a file of root's.
    pub(crate) fn run<T: Send>(&self, work: impl FnOnce() -> T + Send) -> io::Result<T> {
        let uid = Uid::from_raw(self.uid);
        let gid = Gid::from_raw(self.gid);
        let groups: Vec<Gid> = self.groups.iter().copied().map(Gid::from_raw).collect();
        let unprivileged = move || {
            set_thread_groups(&groups)?;
            set_thread_res_gid(gid, gid, gid)?;
            set_thread_res_uid(uid, uid, uid)?;
            Ok(work())
        };
        let done = std::thread::scope(|scope| scope.spawn(unprivileged).join());
        done.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    }

    fn find() -> Option<Self> {
        if let Some(caller) = number(PROCESS_VARIABLE).and_then(|pid| Self::of_process(pid).ok()) {
            return Some(caller);
        }
        let caller = Self::of_sudo()?;
        let own_shell = env::var("SHELL").unwrap_or_default();
        let is_in_shell =
            env::var("SUDO_COMMAND").is_ok_and(|line| line == own_shell || opens_shell(&line));
        // `sudo -E bash` keeps the user's home directory, in which root must leave no files of its own.
        (!is_in_shell || env::home_dir() == caller.home()).then_some(caller)
    }

    fn of_sudo() -> Option<Self> {
        let uid = number("SUDO_UID")?;
        let gid = number("SUDO_GID")?;
        let is_valid = uid != 0 && uid != u32::MAX && gid != u32::MAX;
        (geteuid().is_root() && is_valid).then(|| Self {
            uid,
            gid,
            groups: vec![gid],
            environment: None,
        })
    }
}

/// Whether a command line opens a shell to type into, as opposed to one that runs a script and returns to the user's.
fn opens_shell(command_line: &str) -> bool {
    let is_shell = |word: &str| SHELLS.iter().any(|shell| Path::new(word).ends_with(shell));
    let mut words = command_line.split_whitespace();
    words.next().is_some_and(is_shell)
        && words.all(|word| word.starts_with('-') || word == "root" || is_shell(word))
}

fn number(variable: &str) -> Option<u32> {
    env::var(variable).ok()?.parse().ok()
}

fn numbers(text: &str) -> Vec<u32> {
    let words = text.split_whitespace();
    words.filter_map(|word| word.parse().ok()).collect()
}

#[cfg(test)]
mod tests;

//! What a power cut could lose, worked out from the system calls that strace has recorded.
//!
//! Only what POSIX promises counts: content is durable after `fsync` or `fdatasync` of the file, a name after
//! `fsync` of its directory. All paths that the traced program is given must be absolute.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Files whose loss is harmless.
const DISPENSABLE: [&str; 2] = ["lock", "reserve"];

/// strace, writing to `trace`. The traced program stays the child of the caller.
pub(super) fn strace(trace: &Path) -> Command {
    let mut command = Command::new(harness::tool("strace", "install strace").unwrap());
    command.args(["-D", "-f", "-y", "-z", "-s0", "--seccomp-bpf", "-e"]);
    command.arg(
        "trace=/^(open|openat|mkdir(at)?|rename(at2?)?|unlink(at)?|p?write(v|64)?|f(data)?sync)$",
    );
    command.arg("-o").arg(trace);
    command
}

/// A successful call that matters for durability.
#[derive(Debug)]
pub(super) enum Call {
    Create(PathBuf),
    Write(PathBuf, u64),
    Sync(PathBuf),
    Rename(PathBuf, PathBuf),
    Remove(PathBuf),
}

/// The calls in a trace, in the order in which they returned.
pub(super) fn calls(trace: &Path) -> Vec<Call> {
    let text = std::fs::read_to_string(trace).unwrap();
    // If another thread has an event during a call, strace continues that call on the next line.
    let text = text.replace(" <unfinished ...>\n", "");
    let lines = text.lines().filter(|line| !line.contains("(deleted)"));
    lines.filter_map(call).collect()
}

fn call(line: &str) -> Option<Call> {
    let (name, rest) = line.split_once(' ')?.1.trim_start().split_once('(')?;
    let (arguments, result) = rest.rsplit_once(" = ")?;
    let descriptor = |text: &str| Some(PathBuf::from(text.split(['<', '>']).nth(1)?));
    let quoted = |n: usize| Some(PathBuf::from(arguments.split('"').nth(2 * n + 1)?));
    Some(match name {
        "open" | "openat" if arguments.contains("O_CREAT") => Call::Create(descriptor(result)?),
        "mkdir" | "mkdirat" => Call::Create(quoted(0)?),
        "fsync" | "fdatasync" => Call::Sync(descriptor(arguments)?),
        "rename" | "renameat" | "renameat2" => Call::Rename(quoted(0)?, quoted(1)?),
        "unlink" => Call::Remove(quoted(0)?),
        "unlinkat" => Call::Remove(descriptor(arguments)?.join(quoted(0)?)),
        _ if name.contains("write") => Call::Write(descriptor(arguments)?, result.parse().ok()?),
        _ => return None,
    })
}

/// What is not durable below one directory.
pub(super) struct Unsynced {
    root: PathBuf,
    known: BTreeSet<PathBuf>,
    names: BTreeSet<PathBuf>,
    bytes: BTreeMap<PathBuf, u64>,
}

impl Unsynced {
    /// For a directory that was empty when the trace began.
    pub(super) fn below(root: &Path) -> Self {
        Self {
            root: root.to_owned(),
            known: BTreeSet::new(),
            names: BTreeSet::new(),
            bytes: BTreeMap::new(),
        }
    }

    /// # Panics
    /// When something is renamed whose content is not durable.
    pub(super) fn apply(&mut self, call: &Call) {
        match call {
            Call::Create(path) if self.counts(path) && self.known.insert(path.clone()) => {
                self.names.insert(path.clone());
            }
            Call::Write(path, bytes) if self.counts(path) => {
                *self.bytes.entry(path.clone()).or_default() += bytes;
            }
            Call::Sync(path) => {
                self.bytes.remove(path);
                self.names.retain(|name| name.parent() != Some(path));
            }
            Call::Rename(from, to) if self.counts(to) => {
                self.names.remove(from);
                assert_eq!(self.within(from), [""; 0], "renamed to {to:?}");
                self.known.remove(from);
                self.known.insert(to.clone());
                self.names.insert(to.clone());
            }
            Call::Remove(path) => {
                self.known.remove(path);
                self.names.remove(path);
                self.bytes.remove(path);
            }
            _ => {}
        }
    }

    /// Bytes written to a file since its last sync.
    pub(super) fn bytes(&self, path: &Path) -> u64 {
        self.bytes.get(path).copied().unwrap_or(0)
    }

    /// Everything at or below `path` that a power cut could lose now.
    pub(super) fn within(&self, path: &Path) -> Vec<String> {
        let names = self.names.iter().map(|name| ("name", name));
        let contents = self.bytes.keys().map(|file| ("content", file));
        let lost = names
            .chain(contents)
            .filter(|(_, lost)| lost.starts_with(path));
        lost.map(|(what, lost)| format!("{what} of {lost:?}"))
            .collect()
    }

    fn counts(&self, path: &Path) -> bool {
        path.starts_with(&self.root) && !DISPENSABLE.iter().any(|name| path.ends_with(name))
    }
}

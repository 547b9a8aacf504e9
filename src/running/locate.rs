//! Finds the data directory that a command acts on when neither a flag nor a config file names one.
//!
//! `./pintle-data` comes first, then the installed service's (see [`crate::state::config`]), then that of the cluster which runs
//! on this machine, that is, in this network namespace. Only the caller's own processes count: a data directory can name
//! programs to run, so root must not adopt one from another user. What finds none of these may act on a local cluster.
//! So may a command that needs a running cluster, if nothing runs in `./pintle-data`.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use clap::parser::ValueSource;
use clap::{ArgMatches, Command};

use crate::host::caller::Caller;
use crate::host::{container, shell};
use crate::running::local_node::claim;
use crate::state::config;
use crate::state::data_dir::DEFAULT;
use crate::state::data_dir::lock::{self, Lock};

/// The ID of `--data-dir`.
const FLAG: &str = "data_dir";

/// Why a command has no data directory that it can use.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("{}: permission denied, use sudo (`{} ...`)", .0.display(), shell::sudo_pintle())]
    Denied(PathBuf),
    #[error(
        "the cluster on this machine runs as root: permission denied, use sudo (`{} ...`)",
        shell::sudo_pintle()
    )]
    RunsAsRoot,
    #[error("several clusters run on this machine: pass --data-dir with one of {}", list(.0))]
    Several(Vec<PathBuf>),
    #[error(
        "there is no ./{DEFAULT}, and a cluster is only deleted or replaced by name: for the running one, pass \
         --data-dir {}",
        shell::path(.0)
    )]
    NotNamed(PathBuf),
    #[error("{} belongs to a rootless node: run this as the user who started it", .0.display())]
    Rootless(PathBuf),
}

/// Where the cluster of a command is.
pub(crate) enum Location {
    /// The command line says it, or the command needs none.
    AsGiven,
    /// In this directory, which replaces the default.
    Directory(PathBuf),
    /// In the namespaces of this user's rootless node.
    Rootless,
    /// The command needs a cluster, and there is no data directory.
    Missing,
}

/// A parsed command line.
pub(crate) struct Invocation<'a> {
    /// The command and its subcommands.
    pub(crate) words: Vec<&'a str>,
    /// The arguments of the last of them.
    pub(crate) flags: &'a ArgMatches,
}

impl<'a> Invocation<'a> {
    pub(crate) fn of(matches: &'a ArgMatches) -> Self {
        let mut words = Vec::new();
        let mut flags = matches;
        while let Some((word, below)) = flags.subcommand() {
            words.push(word);
            flags = below;
        }
        Self { words, flags }
    }

    /// Whether the command has an argument with this ID, and the user has given it.
    pub(crate) fn has(&self, id: &str) -> bool {
        self.flags.ids().any(|it| it == id)
            && self.flags.value_source(id) != Some(ValueSource::DefaultValue)
    }

    /// The data directory, if the command line or one of its config files has chosen it.
    pub(crate) fn named_directory(&self) -> Option<&'a PathBuf> {
        let path = self.flags.try_get_one(FLAG).ok().flatten();
        path.filter(|_| self.has(FLAG) || self.has(config::ID))
    }

    /// Whether a command with [`Access::Optional`] has been asked for something that only a cluster has.
    fn wants_cluster(&self) -> bool {
        let snapshot = self.flags.try_get_one::<PathBuf>("snapshot").ok().flatten();
        let has_own_source = self.has("s3_bucket") || self.has("snapshot_dir");
        self.has("pod") || (snapshot.is_some_and(|path| !path.exists()) && !has_own_source)
    }
}

/// What a command does with its data directory.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Access {
    /// It needs the directory of a server or a node.
    Cluster,
    /// It needs the directory of a node.
    Node,
    /// It also works without the directory.
    Optional,
    /// It destroys data, which takes more than being in the wrong directory.
    Destroys,
    /// It may create the directory.
    Creates,
}

/// Finds the command's cluster, and checks that the command may read its data directory. `has_local` tells whether
/// kubectl's current context is a local cluster that runs.
pub(crate) fn cluster(
    invocation: &Invocation,
    has_local: impl FnOnce() -> bool,
) -> Result<Location, Error> {
    let leaf = invocation.flags;
    let access = access(&invocation.words, leaf);
    let (Some(access), Ok(Some(path))) = (access, leaf.try_get_one::<PathBuf>(FLAG)) else {
        return Ok(Location::AsGiven);
    };
    let is_named = path != Path::new(DEFAULT)
        || leaf.value_source(FLAG) != Some(ValueSource::DefaultValue)
        || !config::files(leaf).is_empty();
    // Pintle has asked for sudo to reach a local cluster, and not one of root's own servers.
    let is_for_local =
        Caller::get().is_some_and(Caller::has_environment) && access != Access::Creates;
    if !is_named && (is_for_local || (needs_running(invocation) && is_stopped(path) && has_local()))
    {
        return Ok(Location::Missing);
    }
    if access != Access::Optional && is_denied(path) {
        return Err(Error::Denied(path.clone()));
    }
    let is_root = rustix::process::geteuid().is_root();
    if connects_to_node(invocation)
        && Lock::holder(path).is_some_and(container::is_apart_in_rootless)
    {
        if is_root {
            return Err(Error::Rootless(path.clone()));
        }
        return Ok(Location::Rootless);
    }
    if is_named || access == Access::Creates || path.symlink_metadata().is_ok() {
        return Ok(Location::AsGiven);
    }
    let mut found = match access {
        Access::Node => Vec::new(),
        _ => running(),
    };
    if found.is_empty() {
        // This includes a node whose process has stopped, and whose pods keep running.
        found.extend(claim::holders().into_iter().map(|(_, it)| it.data_dir));
    }
    match (access, found.as_slice()) {
        (Access::Optional, []) if invocation.wants_cluster() => Ok(Location::Missing),
        (Access::Optional, [] | [_, _, ..]) => Ok(Location::AsGiven),
        (_, []) if !is_root && claim::running_node().is_some() => Err(Error::RunsAsRoot),
        (_, []) => Ok(Location::Missing),
        // The pods of a `./pintle-data` that has been deleted.
        (Access::Destroys, [one]) if !one.exists() => Ok(Location::AsGiven),
        (Access::Destroys, [one]) => Err(Error::NotNamed(one.clone())),
        (_, [one]) => Ok(Location::Directory(one.clone())),
        _ => Err(Error::Several(found)),
    }
}

/// Makes `path` the default of every `--data-dir`.
pub(crate) fn with_default(command: Command, path: &Path) -> Command {
    let set = |arg: clap::Arg| match arg.get_id() == FLAG {
        true => arg.default_value(path.as_os_str().to_owned()),
        false => arg,
    };
    command
        .mut_args(set)
        .mut_subcommands(|below| with_default(below, path))
}

/// None for a command that starts a cluster or has no data directory.
fn access(words: &[&str], flags: &ArgMatches) -> Option<Access> {
    let has = |id: &str| flags.try_get_raw(id).is_ok_and(|it| it.is_some());
    Some(match words {
        ["image", ..] if has("container_runtime_endpoint") || has("output") => return None,
        ["down"] if flags.get_flag("purge") => Access::Destroys,
        ["server", "reset" | "recover"] => Access::Destroys,
        ["snapshot", "restore"] | ["import"] => Access::Creates,
        ["snapshot", "list"] if has("s3_bucket") || has("snapshot_dir") => Access::Optional,
        ["snapshot", "verify"] if has("snapshot") => Access::Optional,
        ["doctor"] => Access::Optional,
        ["image" | "volume", ..] => Access::Node,
        [
            "down" | "keys" | "kubeconfig" | "kubectl" | "server" | "snapshot" | "status" | "token"
            | "upgrade",
            ..,
        ] => Access::Cluster,
        _ => return None,
    })
}

/// Whether a command uses the store's port or the runtime's socket, which only the node's namespaces have.
fn connects_to_node(invocation: &Invocation) -> bool {
    let always = matches!(
        invocation.words[..],
        ["status" | "image" | "keys", ..] | ["server", "list"] | ["snapshot", "save" | "take-over"]
    );
    always || invocation.has("pod")
}

/// Whether a command can do nothing with a stopped cluster. Those that change keys or tokens never look further.
fn needs_running(invocation: &Invocation) -> bool {
    invocation.words == ["kubectl"]
        || (connects_to_node(invocation)
            && !matches!(invocation.words[..], ["keys", ..] | [_, "take-over"]))
}

fn is_stopped(data_dir: &Path) -> bool {
    match is_denied(data_dir) {
        true => claim::running_node().is_none(),
        false => data_dir.exists() && Lock::holder(data_dir).is_none(),
    }
}

/// Whether the directory or its files are closed to this process.
fn is_denied(data_dir: &Path) -> bool {
    ["pki/ca.crt", crate::state::data_dir::NODE_ID]
        .iter()
        .any(|name| {
            File::open(data_dir.join(name))
                .is_err_and(|error| error.kind() == io::ErrorKind::PermissionDenied)
        })
}

/// The data directories that this user's processes in this network namespace have locked.
fn running() -> Vec<PathBuf> {
    // For example `1: FLOCK  ADVISORY  WRITE 4242 fe:00:1234 0 EOF`.
    let locks = fs::read_to_string("/proc/locks").unwrap_or_default();
    let pids =
        locks.lines().filter_map(
            |line| match line.split_whitespace().collect::<Vec<_>>()[..] {
                [_, "FLOCK", _, "WRITE", pid, ..] => pid.parse().ok(),
                _ => None,
            },
        );
    let pids: BTreeSet<u32> = pids.collect();
    let own = pids.into_iter().filter(|pid| is_own(*pid));
    own.filter_map(locked_by).collect()
}

/// Whether a process has this one's user and network namespace.
fn is_own(pid: u32) -> bool {
    let identity = |process: &str| {
        let status = fs::read_to_string(format!("/proc/{process}/status")).ok()?;
        let uids = status.lines().find(|line| line.starts_with("Uid:"))?;
        let network = fs::metadata(format!("/proc/{process}/ns/net")).ok()?;
        Some((uids.to_owned(), network.ino()))
    };
    identity(&pid.to_string()).is_some_and(|theirs| Some(theirs) == identity("self"))
}

fn locked_by(pid: u32) -> Option<PathBuf> {
    let descriptors = fs::read_dir(format!("/proc/{pid}/fd")).ok()?.flatten();
    let files = descriptors.filter_map(|entry| fs::read_link(entry.path()).ok());
    let locks = files.filter(|file| file.ends_with(lock::NAME));
    // In another mount namespace, the path may mean another directory.
    locks
        .filter_map(|file| file.parent().map(Path::to_owned))
        .find(|dir| dir.join("pki").is_dir() && Lock::holder(dir) == Some(pid))
}

fn list(paths: &[PathBuf]) -> String {
    let words: Vec<String> = paths.iter().map(|path| shell::path(path)).collect();
    words.join(", ")
}

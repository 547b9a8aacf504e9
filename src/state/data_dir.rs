//! The data directory of `pintle up` and `pintle join`: its layout, its [lifecycle], and the steps that create, replace
//! and remove a cluster in it. The commands use this module, and it uses none of them.
//!
//! The directory may be one that the user also keeps files in, so the first start records what was already there.

pub(crate) mod cluster_files;
pub(crate) mod copied;
pub(crate) mod gitignore;
pub(crate) mod lifecycle;
pub(crate) mod lock;
pub(crate) mod membership;
pub(crate) mod removal;
pub(crate) mod replacement;
pub(crate) mod rollback;
pub(crate) mod rotation;
#[cfg(test)]
mod tests;
mod volumes;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::{fmt, fs, io};

use anyhow::Context;
use osutil::fs::{create_private_dir, write_private};

use lifecycle::Lifecycle;

/// The data directory of a command without `--data-dir`.
pub(crate) const DEFAULT: &str = "pintle-data";
/// Records the node's container runtime while it has pods.
pub(crate) const RUNTIME_RECORD: &str = "pintle.runtime";
/// Records the node ID.
pub(crate) const NODE_ID: &str = "pintle.id";
/// Has a directory for each node ID. It is emptied at boot, and short, as the paths of sockets have to be.
pub(crate) const NODE_STATE_ROOT: &str = "/run/pintle";
/// Records what local clusters have changed on the host. It is emptied at boot.
pub(crate) const LOCAL_CLUSTERS_RUN_DIR: &str = "/run/pintle/clusters";
/// Records the name under which the node last ran.
pub(crate) const NODE_NAME: &str = "pintle.node";
/// Records where the server keeps its snapshots. A purge leaves the snapshots themselves.
pub(crate) const SNAPSHOT_TARGET: &str = "pintle.snapshots";
/// Records where the server keeps the backups of volumes, and the file with their password.
pub(crate) const VOLUME_BACKUPS: &str = "pintle.volume-backups";
/// Holds the password and the bucket's credentials that a server has inherited from another.
pub(crate) const INHERITED_SECRETS: &str = "pintle.backup-secrets";
/// A server's copy of the cluster's record.
pub(crate) const CLUSTER_RECORD: &str = "pintle.cluster";
/// A server's copy of what the cluster's accounts, roles and bindings grant.
pub(crate) const PERMISSIONS: &str = "pintle.permissions";
/// Records an upgrade that can still be rolled back.
pub(crate) const UPGRADE: &str = "pintle.upgrade";
/// Records the last `--volume-trash-retention`.
pub(crate) const TRASH_RETENTION: &str = "pintle.trash-retention";
/// Counts the starts in a row that have crashed, and the present one.
pub(crate) const CRASHES: &str = "pintle.crashes";
/// Holds the PID of a server that has started in safe mode.
pub(crate) const SAFE_MODE: &str = "pintle.safe-mode";
/// The node's private WireGuard key, which never leaves the machine.
pub(crate) const WIREGUARD_KEY: &str = "pki/wireguard.key";
/// The store member's files.
pub(crate) const MEMBER: &str = "store/member";
/// Lists the entries that were there first, one on each line.
const PREEXISTING: &str = "pintle.preexisting";
const ARCHIVE: &str = "store/archive";
/// The local volumes and their trash.
pub(crate) const VOLUMES: &str = "volumes";
/// The administrator's kubeconfig, which a server writes once its API server is ready.
pub(crate) const KUBECONFIG: &str = "admin.kubeconfig";
/// The last of a server's keys to be written. A CA proves less: the user may bring one.
const SERVER_KEY: &str = "pki/sa.key";
/// The last of a node's credentials to be written.
const NODE_CREDENTIALS: &str = "pki/kubelet.kubeconfig";

/// What a node creates for its pods, apart from volumes.
const POD_ENTRIES: &[&str] = &["kubelet", "runtime", "runtime.img", "logs"];
/// What else Pintle creates, in the order of removal: the markers last, so that a purge can be repeated.
const CLUSTER_ENTRIES: &[&str] = &[
    "store",
    KUBECONFIG,
    "pki",
    RUNTIME_RECORD,
    NODE_ID,
    membership::NAME,
    NODE_NAME,
    SNAPSHOT_TARGET,
    VOLUME_BACKUPS,
    INHERITED_SECRETS,
    CLUSTER_RECORD,
    PERMISSIONS,
    UPGRADE,
    TRASH_RETENTION,
    CRASHES,
    SAFE_MODE,
    lifecycle::NAME,
    PREEXISTING,
    lock::NAME,
];

/// A command without `--data-dir` has found no data directory.
#[derive(Debug, thiserror::Error)]
#[error(
    "found no running cluster and no ./{DEFAULT}: start one with `pintle up`, or pass a stopped one's --data-dir; \
     `pintle cluster list` shows the named local clusters"
)]
pub(crate) struct NotFound;

/// For a command that cannot do without a data directory: fails if it has only the default, and that is missing.
pub(crate) fn check_found(path: &Path) -> Result<(), NotFound> {
    if path == Path::new(DEFAULT) && !path.exists() {
        return Err(NotFound);
    }
    Ok(())
}

/// Whether Pintle has been started on a directory.
pub(crate) fn exists(path: &Path) -> bool {
    // A backup may leave the lock file out. A CA alone proves nothing: other programs have a `pki/ca.crt`, too.
    let has = |name: &str| path.join(name).exists();
    has(lock::NAME)
        || has(lifecycle::NAME)
        || has(RUNTIME_RECORD)
        || (has(MEMBER) && has("pki/ca.crt"))
}

/// Whether a directory is a server's, whether or not that can start.
pub(crate) fn is_server(path: &Path) -> bool {
    Lifecycle::read(path).is_ok_and(|lifecycle| lifecycle.is_server())
}

/// Whether the server with this PID runs in safe mode.
pub(crate) fn is_in_safe_mode(path: &Path, pid: u32) -> bool {
    fs::read_to_string(path.join(SAFE_MODE)).is_ok_and(|it| it == pid.to_string())
}

/// Whether a server that starts on a directory generates a cluster's keys and settings.
pub(crate) fn is_new_cluster(path: &Path) -> bool {
    !path.join(MEMBER).exists() && !path.join(SERVER_KEY).exists()
}

/// Creates the directory for its owner only, or notes what an existing one already holds.
pub(crate) fn create(path: &Path) -> anyhow::Result<()> {
    // The roles get paths below it as flags.
    anyhow::ensure!(
        std::path::absolute(path)?.to_str().is_some(),
        "the absolute path of {path:?} is not UTF-8: pass another --data-dir"
    );
    let create = || {
        create_private_dir(path)?;
        gitignore::write(path);
        if exists(path) || path.join(PREEXISTING).exists() {
            return Ok(());
        }
        let mut found = [POD_ENTRIES, &[VOLUMES], CLUSTER_ENTRIES].concat();
        found.retain(|name| path.join(name).symlink_metadata().is_ok());
        // A restored store is the cluster's, and the directory of the volumes that a purge has kept is Pintle's.
        found.retain(|name| *name != "store" || !path.join(MEMBER).exists());
        found.retain(|name| *name != VOLUMES || !volumes::exist(path));
        note_preexisting(path, found.into_iter().map(str::to_owned))
    };
    create().with_context(|| format!("failed to create {}", path.display()))
}

/// A `pintle` command for this directory, in backticks, as messages quote it.
pub(crate) fn command(words: &str, path: &Path) -> String {
    if path == Path::new("pintle-data") {
        return format!("`pintle {words}`");
    }
    format!("`pintle {words} --data-dir {}`", osutil::shell::path(path))
}

/// The data directory that the user has named to this process. It is shown as the flag that leads a command in a message
/// there, with a leading space, or as nothing. Without it, a pasted remedy would act on another cluster.
pub(crate) static HERE: Named = Named(OnceLock::new());

/// See [`HERE`].
pub(crate) struct Named(OnceLock<PathBuf>);

impl Named {
    pub(crate) fn set(&self, path: &Path) {
        self.0.get_or_init(|| path.to_owned());
    }
}

impl fmt::Display for Named {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.get().filter(|it| *it != Path::new(DEFAULT)) {
            Some(path) => write!(out, " --data-dir {}", osutil::shell::path(path)),
            None => Ok(()),
        }
    }
}

/// The entries that are not the present cluster's.
fn preexisting(path: &Path) -> io::Result<BTreeSet<String>> {
    match fs::read_to_string(path.join(PREEXISTING)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(BTreeSet::new()),
        text => Ok(text?.lines().map(str::to_owned).collect()),
    }
}

fn note_preexisting(path: &Path, names: impl Iterator<Item = String>) -> io::Result<()> {
    let mut all = preexisting(path)?;
    let known = all.len();
    all.extend(names);
    if all.len() == known {
        return Ok(());
    }
    let text = Vec::from_iter(all).join("\n");
    write_private(&path.join(PREEXISTING), text.as_bytes())
}

/// The names in a directory, sorted. A missing directory has none.
fn names(directory: &Path) -> io::Result<Vec<String>> {
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    let names = entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
    let mut names = names.collect::<io::Result<Vec<String>>>()?;
    names.sort();
    Ok(names)
}

/// The files below a directory, as paths from `root`. Links to directories are not followed.
fn files_below(root: &Path, directory: &str) -> io::Result<Vec<String>> {
    let mut files = Vec::new();
    for name in names(&root.join(directory))? {
        let name = format!("{directory}/{name}");
        let path = root.join(&name);
        if path.is_dir() && !path.is_symlink() {
            files.extend(files_below(root, &name)?);
        } else if path.is_file() {
            files.push(name);
        }
    }
    Ok(files)
}

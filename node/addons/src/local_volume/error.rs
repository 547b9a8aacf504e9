//! The errors of operations on a node's volumes.

use std::io;
use std::path::{Path, PathBuf};

/// Why an operation on a volume failed. The text includes the cause, as it becomes an Event.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum VolumeError {
    /// It was created, and is gone.
    #[error(
        "the volume's data is missing at {}: mount its disk, or put a backup there with `pintle snapshot \
         restore-volume` or `pintle volume import`; to start with an empty volume, delete the claim",
        .0.display()
    )]
    Missing(PathBuf),
    /// Its PV is on that node.
    #[error("the volume is on node {0}")]
    Elsewhere(String),
    /// Its PV is on this node, and its newest copy on another.
    #[error(
        "the volume's newest copy is on node {node}: stop the pods that wait for it, and run `pintle volume restore \
         {volume} --move --kubeconfig ADMIN-KUBECONFIG` there; if that node is lost, use `pintle snapshot \
         restore-volume --replace` or `pintle volume import --replace`{}",
        copy.as_deref().map(or_accept).unwrap_or_default()
    )]
    Moved {
        /// The name of its directory.
        volume: String,
        /// Where the newest copy is.
        node: String,
        /// The name of the outdated copy on this node.
        copy: Option<String>,
    },
    /// This node had a newer copy than the one that it has.
    #[error(
        "the volume's newest copy is no longer on its node: mount its disk, or put a backup there with `pintle snapshot \
         restore-volume --replace` or `pintle volume import --replace`{}",
        or_accept(copy)
    )]
    Outdated {
        /// The name of the outdated copy.
        copy: String,
    },
    /// Its newest copy is on this node, and its PV on another.
    #[error(
        "this node has the volume's newest copy, but its PersistentVolume is on node {node}: stop its pods, and run \
         `pintle volume restore {copy} --move --kubeconfig ADMIN-KUBECONFIG` on this node; to give up the newest data, \
         restore the volume with --accept-outdated on node {node}"
    )]
    Misplaced {
        /// The name of the copy.
        copy: String,
        /// The node of the PV.
        node: String,
    },
    /// This node and that of its PV have copies of one generation, as when a restore did not know of a move.
    #[error(
        "this node has a copy of the volume that may be newer than the one in use on node {node}: to use it, stop the \
         volume's pods, and run `pintle volume restore {copy} --move --kubeconfig ADMIN-KUBECONFIG` on this node; to \
         give it up, run `pintle volume delete {copy}` on this node"
    )]
    Diverged {
        /// The name of the copy.
        copy: String,
        /// The node of the PV.
        node: String,
    },
    /// Its copy was deleted on request.
    #[error(
        "the volume's data was deleted with `pintle volume delete`: to get it back, run `pintle volume restore {copy}` \
         on its node"
    )]
    Deleted {
        /// Its name in the trash.
        copy: String,
    },
    /// It holds more than its size, and its disk is short of space.
    #[error(
        "the volume of the claim {claim} holds more than its size of {size}, and no pod can use it while its disk is \
         short of space: delete files in {} on its node, or free other space on that disk",
        path.display()
    )]
    FillsDisk {
        /// `namespace/name`.
        claim: String,
        /// As a quantity.
        size: String,
        /// Where its files are.
        path: PathBuf,
    },
    /// It needs a quota, and its disk enforces none.
    #[error(
        "{} is not on XFS with project quotas: mount its disk with the option prjquota; to use the volume without a \
         hard limit, remove the annotation pintle.io/project-quota from its PersistentVolume",
        .0.display()
    )]
    NoQuotas(PathBuf),
    /// Its files are not in its project.
    #[error("the quota of {} is not in effect, and is set once no pod uses the volume", .0.display())]
    QuotaPending(PathBuf),
    /// `xfs_quota` is missing or has failed.
    #[error("failed to set the volume's quota, which needs xfsprogs: {0:#}")]
    Quota(anyhow::Error),
    /// Its PV is still pending.
    #[error("the volume has not been created yet: {0}")]
    NotCreated(String),
    /// Another operation holds its lock.
    #[error("{} is busy with a check, an export or an import", .0.display())]
    Busy(PathBuf),
    /// Its file system takes no writes, and cannot be unmounted.
    #[error(
        "the file system in {} is read-only after an error, and is repaired once no other pod uses it",
        .0.display()
    )]
    ReadOnly(PathBuf),
    /// Its files are not where pods get them.
    #[error("{} is missing: a file system check has moved files to lost+found beside it", .0.display())]
    LostAndFound(PathBuf),
    /// An image cannot be allocated.
    #[error(
        "failed to allocate {}Mi for an image: the disk has {}Mi free; `pintle volume list` shows what is in the trash",
        needed >> 20,
        available >> 20
    )]
    NoSpace {
        /// In bytes.
        needed: u64,
        /// In bytes.
        available: u64,
    },
    /// Its record has an unknown version.
    #[error("{} was written by a newer Pintle", .0.display())]
    NewerFormat(PathBuf),
    /// A system call failed.
    #[error("failed to {action} {}: {cause}", path.display())]
    Io {
        /// The operation that failed.
        action: &'static str,
        /// On what.
        path: PathBuf,
        /// The system's error.
        cause: io::Error,
    },
    /// Growing a mounted image failed.
    #[error("it grows when no pod uses it: {0:#}")]
    OnlineGrowth(anyhow::Error),
    /// `mount` or a program of e2fsprogs failed.
    #[error("{0:#}")]
    Ext4(anyhow::Error),
}

/// For `map_err`.
pub(super) fn failed_to<E: Into<io::Error>>(
    action: &'static str,
    path: &Path,
) -> impl FnOnce(E) -> VolumeError {
    move |cause| VolumeError::Io {
        action,
        path: path.to_owned(),
        cause: cause.into(),
    }
}

fn or_accept(copy: &str) -> String {
    format!(
        "; to use this node's outdated copy instead, run `pintle volume restore {copy} --accept-outdated` on this node"
    )
}

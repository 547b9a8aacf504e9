//! Keeps `--undo` from giving back the access that was withdrawn since the restore. The replaced store returns as it
//! is, so the undo can only be refused.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use anyhow::{Context as _, ensure};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::Restore;
use crate::operations::backup::name::cluster_of;
use crate::state::cluster_record::LocalCopy;
use crate::state::data_dir::MEMBER;
use crate::state::data_dir::cluster_files::ClusterFiles;
use crate::state::data_dir::replacement::REPLACED;
use crate::state::key_digests::KeyDigests;
use crate::state::settings::wireguard;

/// The name of the [`Baseline`] in the restored member's directory.
const FILE: &str = "pintle.restored-access";

/// What gave access right after a restore.
#[derive(Serialize, Deserialize)]
pub(super) struct Baseline {
    pub(super) keys: KeyDigests,
    /// The IDs of the tokens that the replaced cluster has too.
    pub(super) tokens: BTreeSet<String>,
}

impl Baseline {
    pub(super) fn write(&self, member: &Path) -> anyhow::Result<()> {
        let path = member.join(FILE);
        osutil::fs::write_private(&path, &serde_json::to_vec(self)?)
            .with_context(|| format!("failed to write {}", path.display()))
    }
}

/// Checks that the cluster which was replaced at the time `name` may return, and gives it the present setting of WireGuard.
pub(super) fn prepare(flags: &Restore, name: &str) -> anyhow::Result<()> {
    let data_dir = &flags.admin.data_dir;
    let replaced = data_dir.join(REPLACED).join(name);
    if cluster_of(data_dir)? != cluster_of(&replaced)? {
        return Ok(());
    }
    check_access(flags, name, &replaced)?;
    if flags.dry_run {
        return Ok(());
    }
    wireguard::hand_over(data_dir, &replaced)
}

fn check_access(flags: &Restore, name: &str, replaced: &Path) -> anyhow::Result<()> {
    let data_dir = &flags.admin.data_dir;
    let recorded = fs::read(data_dir.join(MEMBER).join(FILE)).unwrap_or_default();
    let baseline = match serde_json::from_slice(&recorded) {
        Ok(baseline) => baseline,
        // A restore of release 0.1.3 has recorded none.
        Err(_) => Baseline {
            keys: KeyDigests::of(&ClusterFiles::read(replaced)?),
            tokens: BTreeSet::new(),
        },
    };
    let present = ClusterFiles::read(data_dir);
    let has_later_keys = present.is_ok_and(|it| KeyDigests::of(&it).has_replaced(&baseline.keys));
    ensure!(
        !has_later_keys || flags.keep_keys == Some(false),
        "the cluster's keys were changed since the restore: pass --keep-keys=false to make the withdrawn ones valid \
         again, and then rotate them again"
    );
    let copy = LocalCopy::of_present_cluster(data_dir);
    let Some(access) = copy.and_then(|it| it.access) else {
        return Ok(());
    };
    let tokens = baseline.tokens.difference(&access.tokens);
    let nodes = access.removed_since(name.parse().unwrap_or(Timestamp::MIN));
    let mut ended = Vec::from_iter(tokens.map(|id| format!("token {id}")));
    ended.extend(nodes.iter().map(|node| format!("node {node}")));
    ensure!(
        ended.is_empty() || flags.keep_removals == Some(false),
        "these have lost their access since the restore: {}; pass --keep-removals=false to give it back, and then \
         revoke it again",
        ended.join(", ")
    );
    Ok(())
}

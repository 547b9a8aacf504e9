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
use crate::operations::backup::permissions::{Legacy, Present};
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
    pub(super) permissions: Legacy,
}

impl Baseline {
    /// `None` for a store that no restore has made, or one of release 0.1.3.
    pub(super) fn read(data_dir: &Path) -> Option<Self> {
        serde_json::from_slice(&fs::read(data_dir.join(MEMBER).join(FILE)).ok()?).ok()
    }

    pub(super) fn write(&self, member: &Path) -> anyhow::Result<()> {
        let path = member.join(FILE);
        osutil::fs::write_private(&path, &serde_json::to_vec(self)?)
            .with_context(|| format!("failed to write {}", path.display()))
    }
}

/// Checks that the cluster which was replaced at the time `name` may return, and gives it the present setting of WireGuard.
pub(super) async fn prepare(flags: &Restore, name: &str, scratch: &Path) -> anyhow::Result<()> {
    let data_dir = &flags.admin.data_dir;
    let replaced = data_dir.join(REPLACED).join(name);
    if cluster_of(data_dir)? != cluster_of(&replaced)? {
        return Ok(());
    }
    check_access(flags, name, &replaced, scratch).await?;
    if flags.dry_run {
        return Ok(());
    }
    wireguard::hand_over(data_dir, &replaced)
}

/// The server's copy of the permissions once that cluster has returned. If its store is unreadable, the present copy knows
/// more.
pub(super) async fn permissions(data_dir: &Path, name: &str, scratch: &Path) -> Option<Present> {
    let replaced = data_dir.join(REPLACED).join(name);
    let cluster = cluster_of(&replaced).ok()??;
    let legacy = Baseline::read(&replaced).map(|it| it.permissions);
    Some(Present {
        set_aside: legacy.unwrap_or_default().set_aside,
        ..Present::of_store(&replaced, &cluster, scratch).await.ok()?
    })
}

async fn check_access(
    flags: &Restore,
    name: &str,
    replaced: &Path,
    scratch: &Path,
) -> anyhow::Result<()> {
    let data_dir = &flags.admin.data_dir;
    let baseline = match Baseline::read(data_dir) {
        Some(baseline) => baseline,
        None => Baseline {
            keys: KeyDigests::of(&ClusterFiles::read(replaced)?),
            tokens: BTreeSet::new(),
            permissions: Legacy::default(),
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
    let mut ended = Vec::new();
    if let Some(access) = copy.and_then(|it| it.access) {
        let tokens = baseline.tokens.difference(&access.tokens);
        let nodes = access.removed_since(name.parse().unwrap_or(Timestamp::MIN));
        ended.extend(tokens.map(|id| format!("token {id}")));
        ended.extend(nodes.iter().map(|node| format!("node {node}")));
    }
    // A restored store that cannot be read may be the reason for the undo.
    let cluster = cluster_of(data_dir)?.unwrap_or_default();
    if let Ok(present) = Present::of_server(data_dir, &cluster, 0, scratch).await {
        ended.extend(present.withdrawn_since(&baseline.permissions));
    }
    ensure!(
        ended.is_empty() || flags.keep_removals == Some(false),
        "these have lost their access since the restore: {}; pass --keep-removals=false to give it back, and then \
         revoke it again",
        ended.join(", ")
    );
    Ok(())
}

#[test]
fn a_baseline_of_release_0_1_4_is_read_whole() {
    let sample = serde_json::json!({
        "keys": {"signing": {"ca.key": "00"}, "encrypting": ["aa"], "decrypting": ["aa"]},
        "tokens": ["abcdef"],
        "permissions": {
            "setAside": [{"identity": ["/registry/serviceaccounts/a/b", "1"]}, {"token": "/registry/secrets/a/b"}],
            "shared": [
                {"binding": {"role": "/registry/roles/a/b", "namespace": "a", "subject": {"user": "c"}}},
                {"rule": ["/registry/roles/a/b", "{}"]},
            ],
        },
    });
    let baseline: Baseline = serde_json::from_value(sample.clone()).unwrap();
    assert_eq!(serde_json::json!(baseline), sample);
}

//! Backups of local volumes and imported images, as restic repositories beside a server's snapshots.
//!
//! ```text
//! server                                               node
//!   save, restore ── order, through the API server ──▶ agent: pauses pods, runs restic
//!   storage ◀── rest: only the order's repositories ◀── restic's requests, on the same connection
//! ```
//!
//! Each volume has a repository of its own, and so have the images of each node. A node never gets the bucket's
//! credentials, reaches only the repositories of its order, and can delete nothing.
//!
//! The outcome is noted in each PV, where every server judges it ([`coverage`]). The repositories are read back
//! ([`audit`]), and another server takes over when theirs is gone ([`bequest`]), or keeps a second backup
//! as its [deputy](super::backup::deputy).

pub(crate) mod audit;
pub(crate) mod bequest;
pub(crate) mod catalog;
pub(crate) mod coverage;
mod metrics;
pub(crate) mod order;
pub(crate) mod policy;
mod rest;
pub(crate) mod restore;
pub(crate) mod save;
pub(crate) mod schedule;
mod session;
mod storage;

use std::time::Duration;

use anyhow::Context as _;
use kube::Client;
use reconcile::election::Election;
use tokio_util::sync::CancellationToken;

const VOLUMES: &str = "/api/v1/persistentvolumes";
const NODES: &str = "/api/v1/nodes";
/// For one request to the API server.
const API_TIMEOUT: Duration = Duration::from_secs(60);

/// Runs `work` once no other server or command works on the backups. They may share the repositories.
pub(crate) async fn exclusively<T>(
    api: &Client,
    work: impl Future<Output = anyhow::Result<T>>,
) -> anyhow::Result<T> {
    let mut result = None;
    let lead = |_| async { result = Some(work.await) };
    election().run(api, &CancellationToken::new(), lead).await;
    result.context("the API server was unreachable for too long")?
}

/// As [`exclusively`], for work that only reads, and so can go on when its Lease is lost.
async fn in_turn<T>(api: &Client, work: impl Future<Output = T>) -> T {
    let (may_begin, has_ended) = (CancellationToken::new(), CancellationToken::new());
    let hold = async {
        let lead = |_| async {
            may_begin.cancel();
            has_ended.cancelled().await;
        };
        election().run(api, &CancellationToken::new(), lead).await;
        may_begin.cancel();
    };
    let work = async {
        may_begin.cancelled().await;
        let result = work.await;
        has_ended.cancel();
        result
    };
    tokio::join!(hold, work).1
}

fn election() -> Election {
    let host = crate::host::machine::host_name();
    let identity = format!("{host}_{:08x}", rand::random::<u32>());
    Election::new("kube-system", "pintle-volume-backup", &identity)
}

/// Whether a Node, given as JSON, is ready.
pub(crate) fn is_ready(node: &serde_json::Value) -> bool {
    let mut conditions = reconcile::call::array(node, "/status/conditions").iter();
    conditions.any(|it| it["type"] == "Ready" && it["status"] == "True")
}

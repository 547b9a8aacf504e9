//! `pintle server recover`: makes a stopped server the only member of its store, with all the data that it has.

use std::io::Write;
use std::path::Path;

use anyhow::{Context, bail};
use apiserver::storage::{Route, route};
use tokio::sync::watch;

use crate::host::progress::warn;
use crate::operations::admin::{self, Admin, Obstacle};
use crate::operations::cluster_record;
use crate::running::server_process::store::Store;
use crate::state::cluster_record::{ClusterRecord, start_command};
use crate::state::data_dir::HERE;
use crate::state::data_dir::lifecycle;
use crate::state::data_dir::lock::Lock;
use crate::state::data_dir::membership::{Membership, Peer};

pub(super) fn run(
    admin: &Admin,
    is_forced: bool,
    is_dry_run: bool,
    out: &mut dyn Write,
) -> anyhow::Result<()> {
    admin.check()?;
    let data_dir = &admin.data_dir;
    let _lock = Lock::take(data_dir).context("stop the server first")?;
    let Some(peer) = Membership::read(data_dir)?.peer else {
        bail!(
            "this is the cluster's only server, so it needs no recovery: start it with `pintle up{HERE}`"
        );
    };
    let runtime = tokio::runtime::Runtime::new().context("failed to start the async runtime")?;
    runtime.block_on(check_others(data_dir, is_forced))?;
    if !peer.others.is_empty() {
        warn(&format!(
            "the recovery removes the servers at {}, and what only they have is lost. If a majority of them is merely \
             cut off, it goes on as a second cluster",
            peer.others.join(", ")
        ));
    }
    if is_dry_run {
        return Ok(writeln!(
            out,
            "{} can be recovered; nothing was changed.",
            peer.name
        )?);
    }
    runtime.block_on(force_new_cluster(data_dir, &peer))?;
    Membership::update(data_dir, |membership| {
        if let Some(peer) = &mut membership.peer {
            (peer.initial_cluster, peer.others) = (None, Vec::new());
            peer.is_contested = false;
        }
    })?;
    Ok(writeln!(
        out,
        "{} is the cluster's only server. Start it again, then join new servers.\n\
         Run `pintle server reset` on the former servers before they start again; it keeps their volumes.\n\
         Without a service, start this one with `{}`.",
        peer.name,
        start_command(data_dir)
    )?)
}

/// Recovering beside a working majority would split the cluster in two.
async fn check_others(data_dir: &Path, is_forced: bool) -> anyhow::Result<()> {
    match admin::other_server_in_the_way(data_dir).await {
        Some(Obstacle::HasLeader(url)) => bail!(
            "the server at {url} has a leader, so the cluster has not lost its majority: start this server again"
        ),
        Some(obstacle) if !is_forced => bail!("{obstacle}"),
        _ => Ok(()),
    }
}

/// Starts the store once with `--force-new-cluster`, on loopback ports that no other server or client knows.
async fn force_new_cluster(data_dir: &Path, peer: &Peer) -> anyhow::Result<()> {
    let any = "https://127.0.0.1:0";
    let flags = [
        format!("--name={}", peer.name),
        format!("--data-dir={}", data_dir.join("store").display()),
        "--force-new-cluster".to_owned(),
        format!("--listen-client-urls={any}"),
        format!("--advertise-client-urls={any}"),
        format!("--listen-peer-urls={any}"),
    ];
    let flags = [
        &flags[..],
        &crate::running::server_process::store::tls_flags(data_dir),
    ]
    .concat();
    let (stop, stopped) = watch::channel(false);
    let Store {
        serving, routes, ..
    } = Store::start(&flags, stopped)?;
    let stopping = async {
        let started = routes.await;
        if let Ok(routes) = &started {
            raise_epoch(route::to_own(routes.clone())).await;
        }
        let _ = stop.send(true);
        started
    };
    let (served, started) = tokio::join!(serving, stopping);
    served?;
    started
        .map(drop)
        .map_err(|_| lifecycle::record_removal(data_dir))
}

/// A store that takes no writes, as with an alarm, still has to be recovered.
async fn raise_epoch(store: Route) {
    if let Err(error) = cluster_record::update(store, ClusterRecord::raise_epoch).await {
        warn(&format!(
            "nodes cannot tell this server from the former ones: {error}"
        ));
    }
}

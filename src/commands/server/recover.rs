//! `pintle server recover`: makes a stopped server the only member of its store, with all the data that it has.

use std::io::Write;
use std::path::Path;

use anyhow::{Context, bail};
use tokio::sync::watch;

use crate::operations::admin::{self, Admin};
use crate::running::server_process::store::Store;
use crate::state::data_dir::lifecycle;
use crate::state::data_dir::lock::Lock;
use crate::state::data_dir::membership::{Membership, Peer};

pub(super) fn run(admin: &Admin, out: &mut dyn Write) -> anyhow::Result<()> {
    admin.check()?;
    let data_dir = &admin.data_dir;
    let _lock = Lock::take(data_dir).context("stop the server first")?;
    let Some(peer) = Membership::read(data_dir)?.peer else {
        bail!(
            "this is the cluster's only server, so it needs no recovery: start it with `pintle up`"
        );
    };
    let runtime = tokio::runtime::Runtime::new().context("failed to start the async runtime")?;
    runtime.block_on(async {
        check_no_leader(data_dir).await?;
        force_new_cluster(data_dir, &peer).await
    })?;
    Membership::update(data_dir, |membership| {
        if let Some(peer) = &mut membership.peer {
            (peer.initial_cluster, peer.others) = (None, Vec::new());
            peer.is_contested = false;
        }
    })?;
    Ok(writeln!(
        out,
        "{} is the cluster's only server. Start it again, then join new servers.\n\
         Run `pintle server reset` on the former servers before they start again; it keeps their volumes.",
        peer.name
    )?)
}

/// Recovering beside a working majority would split the cluster in two.
async fn check_no_leader(data_dir: &Path) -> anyhow::Result<()> {
    match admin::other_server_with_leader(data_dir).await {
        Some(url) => bail!(
            "the server at {url} has a leader, so the cluster has not lost its majority: start this server again"
        ),
        None => Ok(()),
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
        let _ = stop.send(true);
        started
    };
    let (served, started) = tokio::join!(serving, stopping);
    served?;
    started
        .map(drop)
        .map_err(|_| lifecycle::record_removal(data_dir))
}

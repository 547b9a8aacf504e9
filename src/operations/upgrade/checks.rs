//! What has to hold before a machine's binary is replaced, put back, or made final.

use std::path::Path;
use std::time::Duration;

use addons::nodes::SERVER_LABEL;
use anyhow::{Context as _, bail, ensure};
use reconcile::call::{self, text};
use tokio::time::{Instant, sleep};

use super::Machine;
use super::settings::Settings;
use crate::operations::admin::Admin;
use crate::operations::cluster_record::{self, member_key};
use crate::operations::members::{self, Role};
use crate::state::cluster_record::LocalCopy;
use crate::state::data_dir::HERE;
use crate::state::data_dir::{self, lock::Lock, membership::Membership};
use crate::state::release::Release;
use crate::state::settings::protections::gives_up;

/// A server looks at the record every ten seconds.
const ENTRY_TIMEOUT: Duration = Duration::from_secs(25);

/// What `--force` does not override. A finalized release may have written formats that earlier ones cannot read.
pub(super) async fn may_install(admin: &Admin, release: Release) -> anyhow::Result<()> {
    ensure!(
        release >= Release::OLDEST_PEER,
        "this binary cannot go back to {release}: go back to {0} first, and go on with the binary of {0}",
        Release::OLDEST_PEER
    );
    let stored = async {
        cluster_record::read(admin.store().ok()?)
            .await
            .ok()?
            .record
            .finalized
    };
    let copied = LocalCopy::of_present_cluster(&admin.data_dir).and_then(|it| it.record.finalized);
    match stored.await.max(copied) {
        Some(finalized) if release < finalized => {
            bail!(
                "the cluster's upgrade to {finalized} is finalized, so no server can go back to {release}"
            )
        }
        _ => Ok(()),
    }
}

pub(super) fn not_older(from: Release, to: Release) -> anyhow::Result<()> {
    ensure!(
        to >= from,
        "release {to} is older than this machine's {from}"
    );
    Ok(())
}

/// A worker goes after all servers.
pub(super) async fn has_turn(
    admin: &Admin,
    machine: &impl Machine,
    to: Release,
) -> anyhow::Result<()> {
    if data_dir::is_server(&admin.data_dir) {
        return Ok(());
    }
    let client = machine.proxy_client().await?;
    let servers = call::list(
        &client,
        &format!("/api/v1/nodes?labelSelector={SERVER_LABEL}"),
    )
    .await?;
    let older = servers
        .iter()
        .filter(|it| Release::of_node(it).is_none_or(|release| release < to));
    let older = Vec::from_iter(older.map(|it| text(it, "/metadata/name")));
    ensure!(
        older.is_empty(),
        "servers go before nodes: upgrade {} first",
        older.join(", ")
    );
    Ok(())
}

/// A restart of this server does not take the majority away. If it is down already, that cannot get worse.
pub(super) async fn keeps_quorum(admin: &Admin) -> anyhow::Result<()> {
    let data_dir = &admin.data_dir;
    let Some(peer) = Membership::read(data_dir)?
        .peer
        .filter(|_| data_dir::is_server(data_dir))
    else {
        return Ok(());
    };
    let mut voters = members::list(admin).await?;
    voters.retain(|it| it.role != Role::Learner);
    let serving = Vec::from_iter(
        voters
            .iter()
            .filter(|it| matches!(it.role, Role::Leader | Role::Follower)),
    );
    let is_needed =
        serving.iter().any(|it| it.name == peer.name) && serving.len() - 1 <= voters.len() / 2;
    ensure!(
        !is_needed || serving.len() == voters.len(),
        "another server is down, and the cluster has no majority without this one"
    );
    Ok(())
}

/// An earlier release goes by its flags where this one remembers them. Without them it would drop protections, or
/// take fewer snapshots.
pub(super) fn keeps_settings(data_dir: &Path, release: Release) -> anyhow::Result<()> {
    let copy = LocalCopy::of_present_cluster(data_dir)
        .filter(|_| release <= Release::BEFORE_SAFE_DEFAULTS);
    let Some((copy, own)) = copy.as_ref().and_then(|it| Some((it, it.own()?))) else {
        return Ok(());
    };
    ensure!(
        !copy.record.is_copy,
        "release {release} would write this restored copy's backups over the original's: run `pintle snapshot take-over{HERE}` first"
    );
    let given = match Lock::holder(data_dir) {
        Some(pid) => Settings::of_process(pid),
        None => Settings::of(own.arguments.clone(), Path::new("")),
    };
    let given = given.context("failed to read the server's settings")?;
    let of_snapshots = [
        ("/interval", "snapshot-interval"),
        ("/pointInTimeRestore", "point-in-time-restore"),
    ];
    let is_set = |field| {
        own.snapshots
            .pointer(field)
            .is_some_and(|it| !it.is_null() && *it != false)
    };
    let forgotten = of_snapshots.into_iter().filter(|it| is_set(it.0));
    let protections = own.protections();
    let of_api_server = given.api_server();
    let is_omitted = |name: &&str| of_api_server.iter().all(|it| it.name != *name);
    let mut lost = Vec::from_iter(forgotten.map(|it| it.1).filter(|it| !given.has(it)));
    lost.extend(protections.kept_names().filter(is_omitted));
    ensure!(
        lost.is_empty(),
        "release {release} does not remember --{}, and would protect the cluster or its snapshots less: put them into \
         the server's configuration first",
        lost.join(", --")
    );
    if let Some(flag) = of_api_server.iter().find(|it| gives_up(it)) {
        bail!(
            "release {release} takes no empty value: remove --kube-apiserver-arg={flag} from the server's configuration first"
        );
    }
    Ok(())
}

/// The release that all servers run. An entry of the record outlasts a rollback, so each has to write its own again.
pub(super) async fn common_release(admin: &Admin) -> anyhow::Result<Release> {
    let store = admin.store()?;
    let members = members::read(store.clone())
        .await
        .context("failed to list the servers")?
        .members;
    cluster_record::update(store.clone(), |record| record.servers.clear()).await?;
    let deadline = Instant::now() + ENTRY_TIMEOUT;
    loop {
        let servers = cluster_record::read(store.clone()).await?.record.servers;
        let newest = servers.values().map(|it| it.release).max();
        let is_behind = |id| {
            servers
                .get(&member_key(id))
                .is_none_or(|it| Some(it.release) < newest)
        };
        let mut behind = Vec::from_iter(
            members
                .iter()
                .filter(|it| is_behind(it.id))
                .map(members::label),
        );
        behind.sort();
        match newest.filter(|_| behind.is_empty()) {
            Some(release) => return Ok(release),
            None if Instant::now() < deadline => sleep(Duration::from_millis(250)).await,
            None => bail!(
                "upgrade {} first, or start it: all servers have to run one release",
                behind.join(", ")
            ),
        }
    }
}

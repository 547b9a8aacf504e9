//! Runs a member for the `etcd` command: opens and starts it, serves its peer and client listeners, then shuts it down.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rustix::mm::MlockAllFlags;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;

use super::clients::{self, Listeners};
use super::local::Local;
use super::metrics_port::MetricsPort;
use super::{Error, Running, bootstrap, corrupt, defrag, health, repair, run, schedule};
use crate::cluster::Members;
use crate::config::Config;
use crate::etcd::{Failure, Start};
use crate::http::{self, Probe};
use crate::metrics::Metrics;
use crate::peer::{self, Dialer, Peers};
use crate::raft::{Link, LostLog};
use crate::rpc::{LocalKv, Member};
use crate::serve::{self, Bound, ConnectionLimit, Options, Services};
use crate::snapshot_transfer::Inbox;
use crate::spans::Spans;

/// The peer dial timeout is this plus one election timeout, as in etcd.
const DIAL_TIMEOUT: Duration = Duration::from_secs(1);

/// The interval and number of a starting member's polls for peer connections.
const CONNECT_POLL_INTERVAL: Duration = Duration::from_millis(50);
const CONNECT_POLLS_MAX: usize = 100;

/// How long a removed member keeps running, as in etcd: the others may still need its vote to learn of the removal.
const REMOVED_LINGERS: Duration = Duration::from_secs(1);

/// Why a member ends.
#[derive(Debug)]
enum End {
    /// A shutdown was requested.
    Requested,
    /// Its WAL cannot be written any more.
    LogBroken,
    /// Its log lacks entries that it has acknowledged.
    LogLost(LostLog),
    /// Its state is damaged, and it has no peer.
    Damaged(repair::RepairError),
    /// It was removed from the cluster.
    Removed,
}

/// Serves until shutdown is requested, the WAL becomes unwritable, or the member is removed from its cluster.
///
/// # Errors
/// The member cannot be opened or started, or its WAL failed.
pub async fn serve(given: Start) -> Result<(), Failure> {
    serve_embedded(given, oneshot::channel().0).await
}

/// As [`serve()`]. `kv` is sent before [`Start::routes`].
///
/// # Errors
/// As [`serve()`].
pub async fn serve_embedded(given: Start, kv: oneshot::Sender<LocalKv>) -> Result<(), Failure> {
    let Start {
        config,
        data,
        bound,
        bound_peers,
        stop,
        ready,
        routes,
    } = given;
    if config.memory_mlock {
        lock_memory()?;
    }
    let spans = config.tracing.as_ref().map(Spans::start).transpose()?;
    let spans = spans.map(Arc::new);
    let metrics = Arc::new(Metrics::new(config.metrics_extensive)?);
    let schedule = match config.schedule.clone() {
        Some(it) => Some((metrics.add_snapshots(it.interval.as_secs() as i64)?, it)),
        None => None,
    };
    let config = Arc::new(config);
    let (for_metrics, bound) = bound.into_iter().partition(Bound::is_for_metrics);
    let limit = ConnectionLimit::of_process();
    let (unfit_sender, unfit) = watch::channel(None);
    let metrics_port = MetricsPort::start(
        for_metrics,
        &config,
        metrics.clone(),
        limit.clone(),
        unfit.clone(),
    );
    let opening = config.clone();
    let runtime = tokio::runtime::Handle::current();
    let mut dialer = Dialer::new(config.peer_security.tls.clone());
    if config.gates.enabled("SetMemberLocalAddr") {
        dialer = dialer.bound_to(&config.initial_advertise_peer_urls).await;
    }
    let query_dialer = dialer.clone();
    // etcd exits if no peer responds. A server that embeds the store would leave a half-joined member behind.
    let is_patient =
        routes.is_some() && config.initial_cluster_state == crate::config::ClusterState::Existing;
    let stopping = stop.clone();
    let opening_metrics = metrics.clone();
    let (opened, link) = tokio::task::spawn_blocking(move || {
        let link = Link::default();
        repair::open(
            &opening,
            &|urls, timeout, responded| {
                bootstrap::until_response(
                    |responded| {
                        bootstrap::query_peer(&runtime, &query_dialer, urls, timeout, responded)
                    },
                    || is_patient && timeout == bootstrap::JOIN_TIMEOUT && !*stopping.borrow(),
                    responded,
                );
            },
            &link,
            &opening_metrics,
        )
        .map(|opened| (opened, link))
    })
    .await??;
    defrag::record_archive(&data, config.archive_dir.as_deref());
    metrics.server.set_id(opened.identity.member_id);
    metrics.server.set_features(&config.gates);
    let staging = opened.checkpoints.staging.clone();
    let settings = peer::Settings {
        cluster_id: opened.identity.cluster_id,
        member_id: opened.identity.member_id,
        dial_timeout: DIAL_TIMEOUT + config.election_timeout,
        read_timeout: config.raft_read_timeout,
        write_timeout: config.raft_write_timeout,
        dialer: dialer.clone(),
    };
    let runtime = tokio::runtime::Handle::current();
    let peers = Peers::new(settings, metrics.clone(), runtime);
    let bound_peers = bound_peers
        .into_iter()
        .map(|listener| listener.moved_to(peers.control()));
    let bound_peers = bound_peers.collect::<Result<_, _>>()?;
    let mut running = run::start(&config, opened, link, metrics, peers.clone(), peers.clone())?;
    metrics_port.started(running.member.clone());
    let removed = super::removal::Reports::default();
    // As in etcd a member that is new to its cluster has nothing that could differ.
    let is_checking = config.gates.enabled("InitialCorruptCheck") && data.is_initialized();
    let is_hashing = Arc::new(AtomicBool::new(!is_checking));
    peers.start(Arc::new(Local {
        member: running.member.clone(),
        inbox: Inbox::new(running.member.identity.cluster_id, staging),
        removed: removed.clone(),
        is_hashing: is_hashing.clone(),
    }));
    let (stop_peers, peers_stopped) = watch::channel(false);
    let serving_peers = serve_peers(&running, &config, &peers, bound_peers, peers_stopped);
    let connecting = tokio::spawn(connect(peers.clone(), running.members.clone()));
    let advancing = tokio::spawn(advance_election_ticks(
        peers.clone(),
        running.member.clone(),
        config.clone(),
    ));
    let monitoring = tokio::spawn(health::run(
        running.member.clone(),
        peers.clone(),
        unfit_sender,
    ));

    let failed = std::mem::replace(&mut running.failed, oneshot::channel().1);
    let mut end = pin!(end(
        running.member.clone(),
        peers.clone(),
        stop,
        failed,
        removed
    ));
    let joined = tokio::select! {
        joined = join(&running, &config, &is_hashing) => Ok(joined?),
        end = &mut end => Err(end),
    };
    let end = match joined {
        Ok(()) => {
            // The receivers may have been dropped.
            let _ = kv.send(LocalKv(running.member.clone()));
            if let Some(routes) = routes {
                let member = &running.member;
                let _ = routes.send(serve::local::measured(
                    member.routes(),
                    member.metrics.clone(),
                ));
            }
            let listeners = Listeners {
                services: clients::services(&running, &config, spans.clone()),
                options: Options::new(&config),
                limit,
                unfit,
            };
            metrics_port.serving();
            ready.notify();
            let mut scheduled = JoinSet::new();
            if let Some((metrics, settings)) = schedule {
                scheduled.spawn(schedule::run(running.member.clone(), settings, metrics));
            }
            serve_clients(&running, listeners, bound, end).await
        }
        Err(end) => end,
    };
    if matches!(end, End::Removed) {
        tokio::time::sleep(REMOVED_LINGERS).await;
    }
    monitoring.abort();
    metrics_port.stop().await;
    let stopped = tokio::task::spawn_blocking(move || {
        if let Some(spans) = spans {
            spans.stop();
        }
        let audit = running.member.audit.clone();
        let stopped = running.stop();
        if let Some(audit) = audit {
            audit.close();
        }
        stopped
    })
    .await?;
    connecting.abort();
    advancing.abort();
    peers.stop();
    // The listeners' task holds the receiver.
    let _ = stop_peers.send(true);
    serving_peers.await?;
    drop(data);
    stopped?;
    match end {
        End::LogBroken => Err("WAL is no longer writable".into()),
        End::LogLost(lost) => Err(lost.into()),
        End::Damaged(error) => Err(error.into()),
        End::Requested | End::Removed => Ok(()),
    }
}

/// Locks current and future memory against swapping. Pages are locked only once they are used.
fn lock_memory() -> Result<(), Failure> {
    let flags = MlockAllFlags::CURRENT | MlockAllFlags::FUTURE | MlockAllFlags::ONFAULT;
    rustix::mm::mlockall(flags)
        .map_err(|error| format!("failed to lock memory (--memory-mlock): {error}").into())
}

/// Waits for a leader, then runs the initial corruption check if it is enabled.
async fn join(running: &Running, config: &Config, is_hashing: &AtomicBool) -> Result<(), Error> {
    repair::await_state(running.member.raft.link()).await;
    running.join(config).await?;
    if !is_hashing.load(Ordering::Acquire) {
        let checked = corrupt::initial(&running.member).await;
        checked.inspect_err(|error| tracing::error!(%error, "checkInitialHashKV failed"))?;
        is_hashing.store(true, Ordering::Release);
    }
    Ok(())
}

/// Keeps the transport's peers in sync with the membership.
async fn connect(peers: Arc<Peers>, mut members: watch::Receiver<Members>) {
    loop {
        let now: Vec<(u64, Vec<String>)> = members
            .borrow_and_update()
            .iter()
            .map(|member| (member.id, member.peer_urls.clone()))
            .collect();
        peers.set_members(&now);
        // The sender is gone when the member stops.
        if members.changed().await.is_err() {
            return;
        }
    }
}

/// Fast-forwards the election timer once enough peers are connected (`--initial-election-tick-advance`). As in etcd,
/// two ticks remain for an existing leader's heartbeat to arrive.
async fn advance_election_ticks(peers: Arc<Peers>, member: Arc<Member>, config: Arc<Config>) {
    if !config.initial_election_tick_advance {
        return;
    }
    let own = member.identity.member_id;
    for _ in 0..CONNECT_POLLS_MAX {
        tokio::time::sleep(CONNECT_POLL_INTERVAL).await;
        let (connected, voters) = {
            let members = member.members.borrow();
            let connected = members
                .voters()
                .filter(|other| other.id != own && peers.active_since(other.id).is_some())
                .count();
            (connected, members.voters().count())
        };
        if connected + 1 > voters / 2 {
            let ticks = config.election_timeout.as_millis() / config.heartbeat_interval.as_millis();
            member.raft.advance((ticks as usize).saturating_sub(2));
            return;
        }
    }
}

/// Serves peers until shutdown.
fn serve_peers(
    running: &Running,
    config: &Config,
    peers: &Arc<Peers>,
    bound: Vec<Bound>,
    stop: watch::Receiver<bool>,
) -> tokio::task::JoinHandle<()> {
    for listener in &bound {
        tracing::info!(address = listener.address(), "serving peer traffic");
    }
    let probe: Arc<dyn Probe> = running.member.clone();
    let services = Services {
        kv: None,
        routes: peers.routes(),
        http: peers
            .off_control(http::peer_router(probe.clone()))
            .merge(peers.callback_router()),
        metrics_http: http::peer_router(probe),
        metrics: running.member.metrics.clone(),
        spans: None,
        apart: peers.entries().clone(),
    };
    peers
        .control()
        .spawn(serve::run(bound, services, Options::peers(config), stop))
}

/// Serves clients until shutdown.
async fn serve_clients(
    running: &Running,
    listeners: Listeners,
    bound: Vec<Bound>,
    end: impl Future<Output = End>,
) -> End {
    let (stop, stopped) = watch::channel(false);
    let mut served = pin!(listeners.run(bound, stopped));
    let end = async {
        let reason = end.await;
        // Transfers leadership while clients are still served, so that they do not notice.
        if matches!(reason, End::Requested) {
            running
                .hand_over(running.member.limits.election_timeout)
                .await;
        }
        reason
    };
    let mut end = pin!(end);
    tokio::select! {
        reason = &mut end => {
            // In-flight requests may finish, unless the WAL has failed.
            let _ = stop.send(true);
            if matches!(reason, End::Requested | End::Removed) {
                served.await;
            }
            reason
        }
        // Listeners end only when they are stopped.
        () = &mut served => end.await,
    }
}

/// Waits for the first reason to end, and repairs damage meanwhile.
async fn end(
    member: Arc<Member>,
    peers: Arc<Peers>,
    mut stop: watch::Receiver<bool>,
    failed: oneshot::Receiver<()>,
    removed: super::removal::Reports,
) -> End {
    let (own, mut members) = (member.identity.member_id, member.members.clone());
    let is_removed = async {
        tokio::select! {
            Ok(_) = members.wait_for(|members| members.is_removed(own)) => {}
            () = super::removal::confirmed(&member, &removed) => {}
        }
    };
    tokio::select! {
        // A dropped sender also requests shutdown.
        _ = stop.wait_for(|stop| *stop) => End::Requested,
        Ok(()) = failed => End::LogBroken,
        lost = member.raft.link().lost_log() => End::LogLost(lost),
        error = repair::run(member.clone(), peers) => End::Damaged(error),
        () = is_removed => {
            tracing::warn!(
                "local-member-id" = %format_args!("{own:x}"),
                "the member has been permanently removed from the cluster"
            );
            End::Removed
        }
    }
}

#[cfg(test)]
mod tests;

//! Starts a member's threads and background tasks, and shuts them down in order.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::io;
use std::num::NonZero;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicI64;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use parking_lot::RwLock;
use proto::etcdserverpb as pb;
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinSet;

use super::{Error, Opened, compactor, corrupt, expiry, leaderless, scrub, versions};
use crate::alarm::Space;
use crate::apply::Shared;
use crate::apply::machine::Machine;
use crate::apply::worker::{Task, Worker};
use crate::archive::Archive;
use crate::audit;
use crate::auth::{Passwords, Scheme, Tokens};
use crate::cluster::Members;
use crate::combining_queue::CombiningQueue;
use crate::command::Command;
use crate::config::Config;
use crate::lease::Lessor;
use crate::metrics::Metrics;
use crate::propose::Proposer;
use crate::raft::{self, Outbox, Progress, ProposeError, ReadError, Settings};
use crate::read;
use crate::responder::Responder;
use crate::rpc::{Limits, Member, MemoryBudget, Others};
use crate::threads::Threads;
use crate::watch::Hub;

/// The request timeout, to which two election timeouts are added, as in etcd.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// The timeout for a sole voter to become leader. With several voters there is none.
const LEADER_TIMEOUT: Duration = Duration::from_secs(30);
/// The delay before an unacknowledged ReadIndex request is retried, as in etcd.
const READ_RETRY: Duration = Duration::from_millis(500);
/// The default of `--snapshot-count`.
const SNAPSHOT_COUNT_DEFAULT: u64 = 10_000;
/// How often a starting member polls for a leader.
const LEADER_POLL: Duration = Duration::from_millis(1);

/// A running member.
pub struct Running {
    /// The components that its services use.
    pub member: Arc<Member>,
    raft: raft::Handle,
    apply_queue: Arc<CombiningQueue<Task>>,
    driver: JoinHandle<()>,
    persister: JoinHandle<Result<(), crate::wal::Error>>,
    worker: JoinHandle<()>,
    /// Fires when the WAL cannot be written any more.
    pub failed: tokio::sync::oneshot::Receiver<()>,
    /// The cluster's members, as far as this member has applied.
    pub members: watch::Receiver<Members>,
    /// The dedicated runtime for write-heavy connections.
    pub writers: Threads,
    background: JoinSet<()>,
}

/// Starts all threads and tasks. The member serves no clients before it has [joined](Running::join). `link` has the
/// damage that opening has found.
///
/// # Errors
/// A thread cannot be started.
pub(super) fn start(
    config: &Config,
    opened: Opened,
    link: raft::Link,
    metrics: Arc<Metrics>,
    outbox: Arc<dyn Outbox>,
    others: Arc<dyn Others>,
) -> Result<Running, Error> {
    link.disk_space.is_wal_apart.set(is_wal_apart(config));
    let log = opened.wal.reader();
    let marked = opened.wal.marked_index();
    let scheme = Scheme::parse(&config.auth_token).map_err(Error::AuthToken)?;
    let limits = limits(config);
    let open_audit_log = |(path, rotation): &(PathBuf, crate::config::Rotation)| {
        let lost = metrics.add_lost_audit_lines().map_err(io::Error::other);
        let log = lost.and_then(|lost| audit::Log::open(path, *rotation, lost));
        log.map_err(Error::io("open the audit log", path))
    };
    let audit = config.audit_log.as_ref().map(open_audit_log).transpose()?;
    let Opened {
        identity,
        state,
        boot,
        wal,
        directory,
        checkpoints,
    } = opened;
    let passwords = Passwords::new(config.bcrypt_cost).map_err(no_random(&directory))?;
    let space = Arc::new(Space::new(limits.quota_bytes, state.store.live_bytes()));
    let revision = Arc::new(AtomicI64::new(state.store.revision()));
    let state: Shared = Arc::new(RwLock::new(state));
    let (apply_queue, tasks) = CombiningQueue::new();
    let (members_sender, members) = watch::channel(state.read().members.clone());
    let settings = Settings {
        id: identity.member_id,
        election_ticks: election_ticks(config),
        pre_vote: config.pre_vote,
        read_retry_ticks: ticks(config, READ_RETRY),
        catchup_entries: usize::try_from(config.snapshot_catchup_entries).unwrap_or(usize::MAX),
        nonce: random(&directory)?,
    };
    let (failed_sender, failed) = tokio::sync::oneshot::channel();
    let writers = Threads::for_writers();
    let responder = Responder::start(&tokio::runtime::Handle::current(), writers.clone());
    let start = raft::Start {
        settings,
        tick: config.heartbeat_interval,
        wal,
        apply_queue: apply_queue.clone(),
        outbox,
        responder: responder.clone(),
        metrics: metrics.clone(),
        failed: failed_sender,
    };
    let started =
        raft::start(start, &boot, link).map_err(Error::io("start the threads of", &directory))?;
    let first = boot.applied.0;
    let replay_end = boot.tail.last().map_or(0, |(entry, _)| entry.index);
    drop(boot);
    let raft = started.handle;
    let hub = Arc::new(Hub::new(state.clone(), metrics.clone()));
    let leases = Arc::new(Lessor::new(metrics.clone()).with_grace(config.election_timeout));
    leases.replaced(&state.read().leases);
    let is_enabled = state.read().auth.is_enabled();
    let tokens = Arc::new(Tokens::new(scheme, config.auth_token_ttl, is_enabled));
    let (leaderless_sender, leaderless) = watch::channel(false);
    let (compacting_sender, compacting) = watch::channel(true);
    let archive = match &config.archive_dir {
        Some(dir) => Some(Archive::start(
            dir,
            identity.clone(),
            replay_end.max(first),
        )?),
        None => None,
    };
    let worker = Worker {
        machine: Machine::new(state.clone(), replay_end, checkpoint_entries(config))
            .with_mark(marked),
        tasks,
        apply_queue: apply_queue.clone(),
        raft: raft.clone(),
        responder,
        hub: hub.clone(),
        leases: leases.clone(),
        space: space.clone(),
        revision: revision.clone(),
        tokens: tokens.clone(),
        members: members_sender,
        compacting: compacting_sender,
        snapshots: Box::new(checkpoints),
        metrics: metrics.clone(),
        warn_after: config.warning_apply_duration,
        archive,
    };
    let worker = worker
        .start()
        .map_err(Error::io("start the threads of", &directory))?;
    let proposer = Proposer::new(
        raft.clone(),
        random(&directory)?,
        limits.request_bytes_max,
        limits.request_timeout,
        metrics.clone(),
    );
    let member = Arc::new(Member {
        audit,
        room: MemoryBudget::of_machine(limits.request_timeout),
        identity,
        limits,
        state,
        revision,
        members: members.clone(),
        raft: raft.clone(),
        others,
        leaderless,
        proposer,
        hub,
        leases,
        tokens,
        passwords: Arc::new(passwords),
        hashing: Arc::new(Semaphore::new(hashing_concurrency())),
        space,
        compacting,
        metrics,
        directory,
    });
    let mut background = background(&member, config);
    background.spawn(scrub::run(member.clone(), log, config.corrupt_check_time));
    background.spawn(leaderless::run(
        raft.clone(),
        config.election_timeout,
        leaderless_sender,
    ));
    Ok(Running {
        member,
        raft,
        apply_queue,
        driver: started.driver,
        persister: started.persister,
        worker,
        failed,
        members,
        writers,
        background,
    })
}

impl Running {
    /// Waits for a leader, then publishes this member's name and client URLs.
    ///
    /// # Errors
    /// The sole voter does not become leader, or the member is stopping.
    pub async fn join(&self, config: &Config) -> Result<(), Error> {
        let began = Instant::now();
        let link = self.raft.link();
        while link.leader() == 0 {
            if link.is_sole_voter() && began.elapsed() > LEADER_TIMEOUT {
                return Err(Error::NoLeader(LEADER_TIMEOUT));
            }
            tokio::time::sleep(LEADER_POLL).await;
        }
        loop {
            match self.publish(config).await {
                Ok(()) => return Ok(()),
                // The leader may have changed; etcd also retries.
                Err(ProposeError::Timeout | ProposeError::NoLeader) => {
                    tracing::warn!("failed to publish local member to cluster through raft");
                }
                // Proposals are accepted again once the peers have reported healthy disks, or this one has space.
                Err(error @ ProposeError::NoSpace) if !link.is_sole_voter() => {
                    tracing::warn!(%error, "failed to publish local member to cluster through raft");
                    tokio::time::sleep(config.election_timeout).await;
                }
                Err(error) => return Err(error.into()),
            }
        }
    }

    async fn publish(&self, config: &Config) -> Result<(), ProposeError> {
        // Catches up first, so that the published attributes are compared with the current state.
        match read::linearizable(&self.raft, self.member.limits.request_timeout).await {
            Ok(()) => {}
            Err(ReadError::Stopped) => return Err(ProposeError::Stopped),
            Err(_) => return Err(ProposeError::Timeout),
        }
        let member = &self.member;
        if self.raft.link().is_leader() {
            member
                .leases
                .take_over(&member.state, self.raft.link().term());
        }
        let id = member.identity.member_id;
        let client_urls: Vec<String> = config
            .advertise_client_urls
            .iter()
            .map(ToString::to_string)
            .collect();
        let is_known = member
            .state
            .read()
            .members
            .get(id)
            .is_some_and(|own| own.name == config.name && own.client_urls == client_urls);
        if !is_known {
            let own = pb::Member {
                id,
                name: config.name.clone(),
                client_ur_ls: client_urls,
                ..Default::default()
            };
            // Applying this command cannot fail.
            drop(member.proposer.propose(&Command::Publish(own)).await?);
        }
        tracing::info!("published local member to cluster through raft");
        let cluster = member.state.read().versions.cluster.short();
        tracing::info!(
            "cluster-version" = cluster,
            "enabled capabilities for version"
        );
        Ok(())
    }

    /// Transfers leadership, if this member is the leader and another can take over. Waits at most one election
    /// timeout.
    pub async fn hand_over(&self, election_timeout: Duration) {
        let is_reached = |id| self.member.others.active_since(id).is_some();
        transfer_leadership(&self.member, election_timeout, is_reached).await;
    }

    /// Stops all threads and tasks. Acknowledged writes are already in the WAL.
    ///
    /// # Errors
    /// The WAL could not be written.
    pub fn stop(mut self) -> Result<(), Error> {
        self.background.abort_all();
        self.raft.stop();
        // A panic has already been reported.
        let _ = self.driver.join();
        let persisted = self.persister.join();
        self.apply_queue.push_and_wake(Task::Stop);
        let _ = self.worker.join();
        match persisted {
            Ok(result) => Ok(result?),
            Err(_) => Ok(()),
        }
    }
}

/// Transfers leadership to an eligible voter, if this member is the leader. Waits at most one election timeout.
pub(super) async fn transfer_leadership(
    member: &Member,
    election_timeout: Duration,
    is_eligible: impl Fn(u64) -> bool,
) {
    let link = member.raft.link();
    if !link.is_leader() || link.is_sole_voter() {
        return;
    }
    let own = member.identity.member_id;
    let progress = member.raft.progress().await;
    let Some(to) = successor(own, &progress, is_eligible) else {
        tracing::warn!("skipped leadership transfer: no other voter is active");
        return;
    };
    tracing::info!(
        "local-member-id" = %format_args!("{own:x}"),
        "transferee-member-id" = %format_args!("{to:x}"),
        "leadership transfer starting"
    );
    member.raft.transfer_leader(to);
    let began = Instant::now();
    while link.is_leader() || link.leader() == 0 {
        if began.elapsed() > election_timeout {
            tracing::warn!("leadership transfer timed out");
            return;
        }
        tokio::time::sleep(LEADER_POLL).await;
    }
    tracing::info!(took = ?began.elapsed(), "leadership transfer finished");
}

/// Picks the leadership transferee: the connected voter with the longest log. Raft considers a member active for an
/// election timeout after its last message, but the transport detects a dead process at once.
fn successor(
    own: u64,
    progress: &BTreeMap<u64, Progress>,
    is_reached: impl Fn(u64) -> bool,
) -> Option<u64> {
    let others = progress.iter().filter(|(id, other)| {
        **id != own && other.is_active && !other.is_learner && is_reached(**id)
    });
    let best = others.max_by_key(|(_, other)| other.matched);
    best.map(|(id, _)| *id)
}

/// Whether the WAL is on another file system than the checkpoint.
fn is_wal_apart(config: &Config) -> bool {
    let device = |path: &Path| path.metadata().map(|found| found.dev()).ok();
    let member = config.data_dir.join("member");
    device(config.wal_dir.as_ref().unwrap_or(&member.join("wal"))) != device(&member)
}

/// Returns a random nonce for this start.
fn random(directory: &Path) -> Result<u64, Error> {
    getrandom::u64().map_err(no_random(directory))
}

fn no_random(directory: &Path) -> impl FnOnce(getrandom::Error) -> Error {
    move |error| {
        let error = std::io::Error::other(error.to_string());
        Error::io("get random bytes for", directory)(error)
    }
}

/// Concurrent password checks: half of the CPUs, so that password guessing cannot starve other requests.
fn hashing_concurrency() -> usize {
    let processors = std::thread::available_parallelism().map_or(1, NonZero::get);
    (processors / 2).max(1)
}

/// Converts a duration to ticks, at least one.
fn ticks(config: &Config, time: Duration) -> usize {
    let ticks = time.as_millis() / config.heartbeat_interval.as_millis().max(1);
    (ticks as usize).max(1)
}

fn background(member: &Arc<Member>, config: &Config) -> JoinSet<()> {
    let mut tasks = JoinSet::new();
    let lessor = member.clone();
    tasks.spawn(async move {
        let proposer = lessor.proposer.clone();
        lessor
            .leases
            .run(lessor.state.clone(), proposer, lessor.raft.link())
            .await;
    });
    let (id, space) = (member.identity.member_id, member.space.clone());
    let (state, proposer) = (member.state.clone(), member.proposer.clone());
    tasks.spawn(async move { space.run(id, state, proposer).await });
    let compactor = compactor::run(
        config.auto_compaction,
        member.state.clone(),
        member.proposer.clone(),
        member.raft.clone(),
    );
    tasks.spawn(compactor);
    tasks.spawn(versions::run(
        member.state.clone(),
        member.proposer.clone(),
        member.raft.clone(),
    ));
    tasks.spawn(expiry::run(
        member.state.clone(),
        member.proposer.clone(),
        member.raft.clone(),
    ));
    corrupt::watch(member, config, &mut tasks);
    tasks
}

/// `--snapshot-count`, if it was set. By default only the WAL's bytes trigger a checkpoint, since ten thousand small
/// entries are not worth one.
fn checkpoint_entries(config: &Config) -> Option<u64> {
    (config.snapshot_count != SNAPSHOT_COUNT_DEFAULT).then_some(config.snapshot_count)
}

fn limits(config: &Config) -> Limits {
    let shortest = config.heartbeat_interval * (3 * election_ticks(config) as u32 / 2);
    Limits {
        request_bytes_max: usize::try_from(config.max_request_bytes).unwrap_or(usize::MAX),
        txn_ops_max: usize::try_from(config.max_txn_ops).unwrap_or(usize::MAX),
        request_timeout: REQUEST_TIMEOUT + 2 * config.election_timeout,
        progress_interval: config.watch_progress_notify_interval,
        lease_ttl_min: shortest.as_millis().div_ceil(1000) as i64,
        quota_bytes: config.quota_backend_bytes,
        learners_max: config.max_learners,
        strict_reconfig_check: config.strict_reconfig_check,
        election_timeout: config.election_timeout,
    }
}

fn election_ticks(config: &Config) -> usize {
    ticks(config, config.election_timeout)
}

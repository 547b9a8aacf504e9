//! The eviction manager's loop. It observes the signals again after every step, so that it never acts on pressure that
//! is over.

use std::collections::HashSet;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::StreamExt as _;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Pod;
use reconcile::events::EventType;
use tonic::Status;

use super::images::Images;
use super::message::message;
use super::monitor::{Breach, Monitor};
use super::signals::{Levels, Observer, condition};
use super::usage::{Meter, Usage};
use super::{PERIOD, containers, oversized, rank};
use crate::base::hooks::OversizedVolume;
use crate::base::pod::{PodExt, is_critical};
use crate::base::pods::Pods as _;
use crate::base::thresholds::Signal;
use crate::base::worker_state::Failure;
use crate::base::{blocking, metrics};
use crate::host::pod_dir;
use crate::host::pressure::Kind;
use crate::pod_workers::workers::Workers;
use crate::rules::evicted::{GRACE, REASON};
use crate::state::pod_files::EMPTY_DIRS;
use crate::state::shared::Shared;

/// The longest interval between image garbage collections.
const IMAGE_GC_PERIOD: Duration = Duration::from_secs(300);
/// How long after its grace period an evicted pod holds up the next eviction.
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(60);
const CLEANUP_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Runtimes and file systems free space in the background.
const SETTLE_TIME: Duration = Duration::from_secs(2);
/// How long an eviction waits for stats that are newer than the pressure.
const FRESH_STATS_TIMEOUT: Duration = Duration::from_secs(15);
const CONCURRENT_MEASUREMENTS: usize = 4;

struct Manager<'a> {
    shared: &'a Shared,
    workers: &'a Workers,
    observer: Observer,
    monitor: Monitor,
    images: Images,
    /// The UIDs of evicted pods, so that one that cannot be stopped is not chosen forever.
    evicted: HashSet<String>,
}

/// Relieves node pressure and collects images, for as long as it is polled.
pub(crate) async fn run(shared: &Shared, workers: &Workers) {
    let mut manager = Manager {
        shared,
        workers,
        observer: Observer::default(),
        monitor: Monitor::default(),
        images: Images::default(),
        evicted: HashSet::new(),
    };
    let maximum_age = shared.config.tuning.image_gc.maximum_age;
    let gc_period = maximum_age.map_or(IMAGE_GC_PERIOD, |age| age.min(IMAGE_GC_PERIOD));
    let (node, mut collected) = (&shared.config.node_name, Instant::now());
    loop {
        let levels = manager.observe().await;
        if let Some(breach) = manager.monitor.most_urgent() {
            match manager.relieve(breach).await {
                Ok(true) => continue,
                Ok(false) => {}
                Err(error) => shared.failures.warn("relieve node pressure", node, error),
            }
        }
        let mut volumes = oversized::find(shared).await;
        volumes.retain(|it| it.is_disk_nearly_full);
        if manager.evict_user_of(&volumes).await {
            continue;
        }
        if collected.elapsed() >= gc_period {
            collected = Instant::now();
            let disk = levels
                .get(&Signal::ImageBytes)
                .or(levels.get(&Signal::NodeBytes));
            if let Err(error) = manager.images.collect(shared, disk.copied()).await {
                shared.failures.warn("garbage collect images", node, error);
            }
        }
        manager
            .evicted
            .retain(|uid| shared.table.newest(uid).is_some());
        tokio::time::sleep(PERIOD).await;
    }
}

impl Manager<'_> {
    /// Updates the monitor and the node's pressure conditions.
    async fn observe(&mut self) -> Levels {
        let levels = self.observer.observe(self.shared).await;
        self.monitor
            .update(&self.shared.config.tuning.eviction, &levels, Instant::now());
        let kinds = Vec::from_iter(self.monitor.breaches().map(|it| condition(it.signal)));
        self.shared.pressures.record(&kinds, Timestamp::now());
        levels
    }

    /// The signal's breach, if a new observation confirms it.
    async fn confirm(&mut self, signal: Signal) -> Option<Breach> {
        self.observe().await;
        self.monitor
            .breaches()
            .find(|it| it.is_due && it.signal == signal)
            .copied()
    }

    /// Returns whether a pod was evicted.
    async fn relieve(&mut self, breach: Breach) -> Result<bool, Status> {
        let (shared, signal) = (self.shared, breach.signal);
        let text = format!("Attempting to reclaim {}", signal.resource());
        shared.events.node(
            &shared.config.node_name,
            EventType::Warning,
            "EvictionThresholdMet",
            text,
        );
        // Taken first: a pod that finishes after the reclaim still has its files.
        let mut pods = shared.table.all();
        pods.retain(|pod| self.is_evictable(pod));
        if condition(signal) == Kind::Disk && self.reclaim_disk(signal).await? {
            return Ok(false);
        }
        let mut volumes = Vec::new();
        if condition(signal) == Kind::Disk && self.observer.has_pod_files(signal) {
            if signal.is_bytes() {
                volumes = oversized::find(shared).await;
            }
            if self.evict_user_of(&volumes).await {
                return Ok(true);
            }
            if self.reclaim_through_hooks(signal).await {
                return Ok(false);
            }
        }
        if condition(signal) == Kind::Disk
            && breach.since.elapsed() < CLEANUP_TIMEOUT
            && is_any_tearing_down(shared).await
        {
            return Ok(false);
        }
        let meter = Meter {
            shared,
            observer: &self.observer,
            signal,
            containers: containers::list(shared).await?,
        };
        let Some((pod, usage)) = choose(&meter, pods, &breach, &volumes).await else {
            return Ok(false);
        };
        let Some(breach) = self.confirm(signal).await else {
            return Ok(false);
        };
        let Some((pod, _)) = shared
            .table
            .newest(pod.uid())
            .filter(|it| !it.0.is_terminal())
        else {
            return Ok(false);
        };
        self.evict(&breach, &pod, &usage).await;
        Ok(true)
    }

    /// Frees what no running pod needs, and returns whether that has ended the pressure.
    async fn reclaim_disk(&mut self, signal: Signal) -> Result<bool, Status> {
        let shared = self.shared;
        containers::remove_dead(shared).await?;
        if self.confirm(signal).await.is_none() {
            return Ok(true);
        }
        if self.observer.has_layers(signal)
            && let Err(error) = self.images.remove_all_unused(shared).await
        {
            shared
                .failures
                .warn("garbage collect images", &shared.config.node_name, error);
        }
        tokio::time::sleep(SETTLE_TIME).await;
        Ok(self.confirm(signal).await.is_none())
    }

    /// Has the hooks free space, and returns whether that has ended the pressure.
    async fn reclaim_through_hooks(&mut self, signal: Signal) -> bool {
        while self.confirm(signal).await.is_some() {
            if !self.shared.hooks.reclaim_disk().await {
                return false;
            }
        }
        true
    }

    fn is_evictable(&self, pod: &Pod) -> bool {
        !pod.is_terminal() && !is_critical(pod) && !self.evicted.contains(pod.uid())
    }

    /// Evicts one pod that has mounted one of `volumes`, and returns whether there is one.
    async fn evict_user_of(&mut self, volumes: &[OversizedVolume]) -> bool {
        let users = volumes
            .iter()
            .flat_map(|it| oversized::users(self.shared, it));
        let users = Vec::from_iter(users);
        let Some((pod, message)) = users.into_iter().find(|it| self.is_evictable(&it.0)) else {
            return false;
        };
        self.stop(&pod, message, Signal::NodeBytes, GRACE).await;
        true
    }

    async fn evict(&mut self, breach: &Breach, pod: &Pod, usage: &Usage) {
        let shared = self.shared;
        let own = pod.spec().termination_grace_period_seconds.unwrap_or(GRACE);
        let grace = match shared.config.tuning.eviction.max_pod_grace_period {
            _ if !breach.is_soft => GRACE,
            ..0 => own,
            limit => own.min(limit),
        };
        let message = message(breach, pod, usage);
        self.stop(pod, message, breach.signal, grace.max(GRACE))
            .await;
    }

    async fn stop(&mut self, pod: &Pod, message: String, signal: Signal, grace: i64) {
        let shared = self.shared;
        self.evicted.insert(pod.uid().to_owned());
        tracing::warn!(pod = pod.full_name(), message, "evicting pod");
        shared
            .events
            .pod(pod, None, EventType::Warning, REASON, message.clone());
        metrics::evicted(signal.name());
        let failure = Failure::new(REASON, message);
        self.workers.evict(pod.uid(), failure.clone(), grace);
        self.await_cleanup(pod, &failure, grace).await;
    }

    /// Waits until an evicted pod has released what it used. A hard threshold ends a soft eviction's grace period.
    async fn await_cleanup(&mut self, pod: &Pod, failure: &Failure, mut grace: i64) {
        let (shared, mut started_at) = (self.shared, Instant::now());
        while started_at.elapsed() < Duration::from_secs(grace.unsigned_abs()) + CLEANUP_TIMEOUT {
            tokio::time::sleep(CLEANUP_POLL_INTERVAL).await;
            self.observe().await;
            let Ok(all) = containers::list(shared).await else {
                continue;
            };
            if containers::of_pod(&all, pod.uid()).len() == 0 && !has_files(shared, pod, "").await {
                return tokio::time::sleep(SETTLE_TIME).await;
            }
            if grace > GRACE && self.monitor.breaches().any(|it| !it.is_soft) {
                (grace, started_at) = (GRACE, Instant::now());
                self.workers.evict(pod.uid(), failure.clone(), grace);
            }
        }
        tracing::warn!(
            pod = pod.full_name(),
            "failed to clean up an evicted pod in time"
        );
    }
}

/// The pod to evict; `None` if there is none, or if the stats may not show the cause of the pressure yet.
async fn choose(
    meter: &Meter<'_>,
    pods: Vec<Arc<Pod>>,
    breach: &Breach,
    volumes: &[OversizedVolume],
) -> Option<(Arc<Pod>, Usage)> {
    let measuring = Vec::from_iter(pods.into_iter().map(|pod| meter.measure(pod)));
    let measuring = futures::stream::iter(measuring).buffer_unordered(CONCURRENT_MEASUREMENTS);
    let measured: Vec<_> = measuring.collect().await;
    let oldest = measured
        .iter()
        .filter_map(|(_, usage)| usage.measured)
        .min();
    let age = oldest.map(|time| time.duration_until(Timestamp::now()).unsigned_abs());
    if breach.since.elapsed() < age.unwrap_or_default().min(FRESH_STATS_TIMEOUT) {
        return None;
    }
    let rank = |(pod, usage): &(Arc<Pod>, Usage)| rank::rank(pod, breach.signal, usage.total);
    let min_usage = oversized::min_usage(volumes, breach);
    let large = measured.into_iter().filter(|it| it.1.total >= min_usage);
    let (pod, mut usage) = large.max_by_key(rank)?;
    meter.itemize(&pod, &mut usage).await;
    Some((pod, usage))
}

/// Whether a finished pod's emptyDirs are still being removed.
async fn is_any_tearing_down(shared: &Shared) -> bool {
    for pod in shared.table.all() {
        if pod.is_terminal() && has_files(shared, &pod, EMPTY_DIRS).await {
            return true;
        }
    }
    false
}

/// Whether a path exists in a pod's directory.
async fn has_files(shared: &Shared, pod: &Pod, path: &str) -> bool {
    let directory = pod_dir::path(&shared.config.root_dir, pod.uid());
    let exists = blocking::read(
        directory.join(path),
        CLEANUP_POLL_INTERVAL,
        Path::try_exists,
    );
    exists.await.unwrap_or(true)
}

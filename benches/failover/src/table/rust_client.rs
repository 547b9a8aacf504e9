//! The load of the `etcd-client` crate: puts, and from each member a watch, a lease and a lock contender.
//!
//! The crate leaves failover to its user. Each task here starts at its home member, and moves to the next one after an
//! error or a timeout.

use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use etcd_client::{Client, LockOptions, WatchOptions};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::measurements::{Measurement, Sample};
use super::testbed::{REQUEST_TIMEOUT, Testbed};
use super::{MEMBERS, Settings};

/// The key, after the row's prefix, that is put at a fixed rate; its version counts the puts.
pub(super) const TICK: &str = "tick";
/// How long a task waits for one member before it tries the next.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(2);
const RETRY_DELAY: Duration = Duration::from_millis(100);
const RENEWAL_INTERVAL: Duration = Duration::from_secs(1);

/// The running load. Dropping it stops it.
pub(super) struct RustClient {
    shared: Arc<Shared>,
    leases: Vec<i64>,
    ticks: JoinSet<()>,
    _tasks: JoinSet<()>,
}

struct Shared {
    clients: Vec<Client>,
    prefix: String,
    ttl: u32,
    pace: Duration,
    samples: Mutex<Vec<Sample>>,
    /// The last version that each watch has seen.
    versions: [AtomicI64; MEMBERS],
    /// The contender that holds the lock, and until when its lease is certain to last.
    holder: Mutex<Option<(usize, Instant)>>,
}

impl RustClient {
    pub(super) async fn start(
        testbed: &Testbed<'_>,
        settings: &Settings,
        prefix: &str,
    ) -> anyhow::Result<RustClient> {
        let (mut clients, mut leases) = (Vec::new(), Vec::new());
        for member in 0..MEMBERS {
            let mut client = testbed.client(member).await?;
            let grant = client.lease_grant(settings.ttl.into(), None);
            leases.push(timeout(REQUEST_TIMEOUT, grant).await??.id());
            clients.push(client);
        }
        let first = clients[0].put(format!("{prefix}{TICK}"), "", None);
        let first = timeout(REQUEST_TIMEOUT, first).await??;
        let revision = first.header().context("no header")?.revision();
        let shared = Arc::new(Shared {
            clients,
            prefix: prefix.to_owned(),
            ttl: settings.ttl,
            pace: settings.pace,
            samples: Mutex::default(),
            versions: Default::default(),
            holder: Mutex::default(),
        });
        let (mut ticks, mut tasks) = (JoinSet::new(), JoinSet::new());
        ticks.spawn(Arc::clone(&shared).tick());
        for (home, lease) in leases.iter().enumerate() {
            tasks.spawn(Arc::clone(&shared).watch(home, revision));
            tasks.spawn(Arc::clone(&shared).keep_alive(home, *lease));
            tasks.spawn(Arc::clone(&shared).contend(home));
        }
        Ok(RustClient {
            shared,
            leases,
            ticks,
            _tasks: tasks,
        })
    }

    /// Returns the samples, and the version of [`TICK`] that all watches must reach.
    pub(super) async fn finish(
        mut self,
        mut operator: Client,
        settle: Duration,
    ) -> anyhow::Result<(Vec<Sample>, i64)> {
        self.ticks.shutdown().await;
        let shared = &self.shared;
        let last = timeout(REQUEST_TIMEOUT, operator.get(shared.key(TICK), None)).await??;
        let last = last.kvs().first().context("a key is lost")?.version();
        let behind = |home: &usize| shared.versions[*home].load(Ordering::Relaxed) < last;
        harness::eventually_async(settle, async || !(0..MEMBERS).any(|i| behind(&i))).await;
        for home in (0..MEMBERS).filter(behind) {
            shared.count(
                Measurement::Gap,
                "etcd-client watch that stays behind",
                Some(home),
            );
        }
        for (home, lease) in self.leases.iter().enumerate() {
            if has_expired(&mut operator, *lease).await? {
                shared.count(Measurement::Lost, "etcd-client lease", Some(home));
            }
        }
        let mut samples = shared.samples.lock().expect("no holder panics");
        Ok((std::mem::take(&mut samples), last))
    }
}

/// Whether the cluster no longer knows the lease.
pub(super) async fn has_expired(client: &mut Client, lease: i64) -> anyhow::Result<bool> {
    let response = timeout(REQUEST_TIMEOUT, client.lease_time_to_live(lease, None)).await;
    Ok(response?.context("failed to look up a lease")?.ttl() < 0)
}

impl Shared {
    /// Puts at each member in turn, without waiting for earlier puts.
    async fn tick(self: Arc<Self>) {
        let mut puts = JoinSet::new();
        for (member, mut client) in self.starting_at(0) {
            sleep(2 * self.pace).await;
            let shared = Arc::clone(&self);
            puts.spawn(async move {
                match timeout(REQUEST_TIMEOUT, client.put(shared.key(TICK), "", None)).await {
                    Ok(Ok(_)) => shared.count(Measurement::Done, "etcd-client put", None),
                    _ => shared.count(Measurement::Failed, "etcd-client put", Some(member)),
                }
            });
        }
    }

    async fn watch(self: Arc<Self>, home: usize, mut next: i64) {
        for (_, client) in self.starting_at(home) {
            // Every error has the same remedy.
            drop(self.watch_at(client, home, &mut next).await);
            sleep(RETRY_DELAY).await;
        }
    }

    async fn watch_at(
        &self,
        mut client: Client,
        home: usize,
        next: &mut i64,
    ) -> anyhow::Result<()> {
        let options = WatchOptions::new().with_start_revision(*next);
        let mut stream =
            timeout(ATTEMPT_TIMEOUT, client.watch(self.key(TICK), Some(options))).await??;
        while let Some(response) = timeout(ATTEMPT_TIMEOUT, stream.message()).await?? {
            if response.canceled() {
                // The crate renews its token only when a call is refused.
                timeout(ATTEMPT_TIMEOUT, client.refresh_token()).await??;
                bail!("the watch was cancelled");
            }
            for kv in response.events().iter().filter_map(|event| event.kv()) {
                let previous = self.versions[home].swap(kv.version(), Ordering::Relaxed);
                if kv.version() != previous + 1 {
                    self.count(Measurement::Gap, "etcd-client watch", Some(home));
                }
                self.count(Measurement::Done, "etcd-client watch", None);
                *next = kv.mod_revision() + 1;
            }
        }
        Ok(())
    }

    async fn keep_alive(self: Arc<Self>, home: usize, lease: i64) {
        for (_, client) in self.starting_at(home) {
            // Whether the lease survived is checked at the end.
            drop(keep_alive_at(client, lease).await);
            sleep(RETRY_DELAY).await;
        }
    }

    /// Takes the lock again and again, each time with a new lease: a call that timed out may still delete its key.
    async fn contend(self: Arc<Self>, home: usize) {
        let mut abandoned = None;
        for (_, mut client) in self.starting_at(home) {
            while let Ok(Ok(())) = timeout(
                ATTEMPT_TIMEOUT,
                self.hold(&mut client, home, &mut abandoned),
            )
            .await
            {}
            sleep(RETRY_DELAY).await;
        }
    }

    async fn hold(
        &self,
        client: &mut Client,
        home: usize,
        lease: &mut Option<i64>,
    ) -> anyhow::Result<()> {
        self.release(home);
        if let Some(previous) = *lease {
            // If this fails, the lease has expired or soon will.
            drop(client.lease_revoke(previous).await);
        }
        let valid_until = Instant::now() + Duration::from_secs(self.ttl.into());
        let id = *lease.insert(client.lease_grant(self.ttl.into(), None).await?.id());
        let options = LockOptions::new().with_lease(id);
        client.lock(self.key("lock"), Some(options)).await?;
        let other = self
            .holder
            .lock()
            .expect("no holder panics")
            .replace((home, valid_until));
        if other.is_some_and(|(_, until)| Instant::now() < until.min(valid_until)) {
            self.count(Measurement::Overlap, "etcd-client lock", None);
        }
        self.count(Measurement::Done, "etcd-client lock", None);
        sleep((4 * self.pace).min(ATTEMPT_TIMEOUT / 4)).await;
        Ok(())
    }

    fn release(&self, home: usize) {
        let mut holder = self.holder.lock().expect("no holder panics");
        holder.take_if(|(contender, _)| *contender == home);
    }

    /// All members in turn, without end.
    fn starting_at(&self, home: usize) -> impl Iterator<Item = (usize, Client)> + use<> {
        self.clients
            .clone()
            .into_iter()
            .enumerate()
            .cycle()
            .skip(home)
    }

    fn key(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    fn count(&self, measurement: Measurement, name: &str, member: Option<usize>) {
        let mut samples = self.samples.lock().expect("no holder panics");
        samples.push(Sample::new(measurement, name, member, 1));
    }
}

async fn keep_alive_at(mut client: Client, lease: i64) -> anyhow::Result<()> {
    let (mut keeper, mut responses) =
        timeout(ATTEMPT_TIMEOUT, client.lease_keep_alive(lease)).await??;
    loop {
        sleep(RENEWAL_INTERVAL).await;
        keeper.keep_alive().await?;
        let response = timeout(ATTEMPT_TIMEOUT, responses.message()).await??;
        response.context("the stream ended")?;
    }
}

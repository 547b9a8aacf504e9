//! A server's monitor: checks its backups, disks, quota and membership, and publishes its [problems](crate::operations::health) as
//! metrics, Events and records in the store. A healthy server writes nothing.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::path::Path;
use std::sync::LazyLock;
use std::time::Duration;

use apiserver::run::Ready;
use apiserver::storage::Route;
use k8s_openapi::api::core::v1::ObjectReference;
use prometheus::GaugeVec;
use reconcile::events::{EventType, Recorder};
use reconcile::{FailureLog, metrics};
use store::rpc::LocalKv;
use tokio::sync::{oneshot, watch};
use tokio::time::{Instant, timeout};

use crate::host::machine;
use crate::operations::backup::Taken;
use crate::operations::health::membership::View;
use crate::operations::health::{Condition, Reason, disk, record};
use crate::operations::volume_backup;
use crate::running::rbac;
use crate::running::up_flags::UpFlags;

const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Longer, since it connects to every other server.
const MEMBERSHIP_INTERVAL: Duration = Duration::from_secs(30);
/// The Event of a lasting problem is repeated at doubling intervals, up to this one. Events expire, and the problem
/// itself may keep them from being written.
const MAX_EVENT_INTERVAL: Duration = Duration::from_secs(5 * 60);

static PROBLEM: LazyLock<GaugeVec> = LazyLock::new(|| {
    let help = "Whether this server has a problem of this kind.";
    metrics::gauge("pintle_server_problem", help, &["reason"])
});

static REACHABLE: LazyLock<GaugeVec> = LazyLock::new(|| {
    let help = "Whether another server's store responds to this server.";
    metrics::gauge("pintle_server_reachable", help, &["server"])
});

struct Monitor<'a> {
    data_dir: &'a Path,
    store: Route,
    kv: Option<LocalKv>,
    events: Recorder,
    /// The name of the server's Node, which its Events are about.
    node: String,
    /// The current problems, with the time of their last Event and the interval to the next.
    reported: BTreeMap<Reason, (Instant, Duration)>,
    /// The other servers at the last check.
    servers: Vec<String>,
}

impl UpFlags {
    /// Returns a future that takes the scheduled snapshots and monitors the server, and a sender for the API server to
    /// use in place of `ready`.
    pub(super) fn back_up_and_monitor(
        &self,
        store: Route,
        kv: Option<LocalKv>,
        ready: oneshot::Sender<Ready>,
    ) -> (oneshot::Sender<Ready>, impl Future<Output = Infallible>) {
        let (api_ready, is_api_ready) = oneshot::channel::<Ready>();
        let (backup_sender, backup) = watch::channel(Condition::Unknown);
        let (taken_sender, taken) = watch::channel(Taken::default());
        let data_dir = &self.data_dir;
        let backing_up = self.server.snapshots.run(
            data_dir,
            store.clone(),
            self.server.safe_mode,
            backup_sender,
            taken_sender,
        );
        let (volumes_sender, volume_backup) = watch::channel(Condition::Healthy);
        let monitoring = async move {
            let Ok(api) = is_api_ready.await else {
                return std::future::pending().await;
            };
            if let Some(kv) = kv.clone() {
                let is_unfit = move || kv.is_unfit();
                api.server.shared().local_store.register(is_unfit);
            }
            let client = rbac::client(&api.server, "system:apiserver", &["system:masters"]);
            // The receiver is gone if the server is stopping.
            let _ = ready.send(api);
            let node = self
                .node
                .name(data_dir)
                .unwrap_or_else(|_| machine::host_name());
            let monitor = Monitor {
                data_dir,
                store: store.clone(),
                kv,
                events: Recorder::on_node(&client, "pintle", &node),
                node,
                reported: BTreeMap::new(),
                servers: Vec::new(),
            };
            let permissions =
                super::permissions_copy::keep(data_dir, store.clone(), client.clone());
            if self.server.safe_mode {
                let monitoring = monitor.run(backup, volume_backup);
                return tokio::join!(monitoring, permissions, self.keep_revocations(client)).0;
            }
            tokio::select! {
                never = monitor.run(backup, volume_backup) => never,
                never = volume_backup::schedule::run(data_dir, taken, volumes_sender) => never,
                never = permissions => never,
                never = self.keep_record(store, client) => never,
            }
        };
        (api_ready, async { tokio::join!(backing_up, monitoring).0 })
    }
}

impl Monitor<'_> {
    async fn run(
        mut self,
        mut backup: watch::Receiver<Condition>,
        volume_backup: watch::Receiver<Condition>,
    ) -> Infallible {
        let failures = FailureLog::default();
        let (mut membership, mut membership_due) = (Condition::Unknown, Instant::now());
        loop {
            let view = View::read(self.store.clone()).await.ok();
            if let Some(view) = view.as_ref().filter(|_| Instant::now() >= membership_due) {
                membership = self.check_servers(view).await;
                membership_due = Instant::now() + MEMBERSHIP_INTERVAL;
            }
            let disks = self.check_disks().await;
            let backups = backup
                .borrow_and_update()
                .clone()
                .and(&volume_backup.borrow());
            let usage = view.as_ref().map(|it| it.usage.condition());
            let conditions = [
                (Reason::BackupFailed, backups),
                (Reason::DiskFull, disks),
                (Reason::SplitMembership, membership.clone()),
                (Reason::StoreAlmostFull, usage.unwrap_or(Condition::Unknown)),
            ];
            for (reason, condition) in &conditions {
                self.report(*reason, condition);
            }
            if let Some(view) = &view {
                let recorded = self.record(view, &conditions).await;
                let recorded = recorded.map_err(|status| status.message().to_owned());
                failures.track("record the problems of server", &self.node, &recorded);
            }
            // The sender lives as long as this does.
            let _ = timeout(CHECK_INTERVAL, backup.changed()).await;
        }
    }

    async fn check_servers(&mut self, view: &View) -> Condition {
        let others = view.others(self.data_dir).await;
        let before = std::mem::take(&mut self.servers);
        for (name, theirs) in &others {
            REACHABLE
                .with_label_values(&[name])
                .set(theirs.is_some().into());
            self.servers.push(name.clone());
        }
        for removed in before.iter().filter(|it| !self.servers.contains(it)) {
            // It fails only if there is no such series.
            let _ = REACHABLE.remove_label_values(&[removed]);
        }
        Condition::of(&view.splits(&others))
    }

    async fn check_disks(&self) -> Condition {
        let data_dir = self.data_dir.to_owned();
        let is_store_full = self.kv.as_ref().is_some_and(LocalKv::is_disk_full);
        let checked = tokio::task::spawn_blocking(move || {
            let mut problems = disk::problems(&data_dir);
            // The store also notices a disk quota.
            if problems.is_empty() && is_store_full {
                let store = data_dir.join("store");
                problems.push(disk::full(&std::path::absolute(&store).unwrap_or(store)));
            }
            Condition::of(&problems)
        });
        checked.await.unwrap_or(Condition::Unknown)
    }

    /// Sets the metric, and emits an Event if one is due.
    fn report(&mut self, reason: Reason, condition: &Condition) {
        let gauge = || PROBLEM.with_label_values(&[reason.as_str()]);
        let message = match condition {
            Condition::Unknown => return,
            Condition::Healthy => {
                self.reported.remove(&reason);
                return gauge().set(0.0);
            }
            Condition::Failing(message) => message,
        };
        gauge().set(1.0);
        let interval = match self.reported.get(&reason) {
            Some((at, interval)) if at.elapsed() < *interval => return,
            Some((_, interval)) => MAX_EVENT_INTERVAL.min(*interval * 2),
            None => CHECK_INTERVAL,
        };
        self.reported.insert(reason, (Instant::now(), interval));
        // `kubectl describe node` finds Events whose UID is the node's name.
        let node = ObjectReference {
            kind: Some("Node".to_owned()),
            name: Some(self.node.clone()),
            uid: Some(self.node.clone()),
            ..ObjectReference::default()
        };
        self.events
            .record_ref(node, EventType::Warning, reason.as_str(), message);
    }

    /// Brings this server's records up to date, and deletes those of former members.
    async fn record(&self, view: &View, conditions: &[(Reason, Condition)]) -> tonic::Result<()> {
        let records = record::read(self.store.clone()).await?;
        let is_former = |id: &u64| view.members.iter().all(|member| member.id != *id);
        let former = records.keys().filter(|(id, _)| is_former(id));
        let mut writes: Vec<_> = former.map(|&(id, reason)| (id, reason, None)).collect();
        for (reason, condition) in conditions {
            let wanted = match condition {
                Condition::Unknown => continue,
                Condition::Healthy => None,
                Condition::Failing(message) => Some(message.as_str()),
            };
            if records.get(&(view.member_id, *reason)).map(String::as_str) != wanted {
                writes.push((view.member_id, *reason, wanted));
            }
        }
        // A rejected put must not keep a solved problem on record.
        let mut result = Ok(());
        for (id, reason, message) in writes {
            result = result.and(record::write(self.store.clone(), id, reason, message).await);
        }
        result
    }
}

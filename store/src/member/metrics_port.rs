//! Serves `--listen-metrics-urls` from the start of the process, so that a member that is replaying its log or waiting for
//! a quorum is alive to its supervisor, and visible to monitoring.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use futures::FutureExt as _;
use futures::future::{BoxFuture, ready};
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::health::Unfit;
use crate::config::Config;
use crate::http::{self, Alarm, Probe, Unhealthy};
use crate::metrics::Metrics;
use crate::rpc::Member;
use crate::serve::{self, Bound, ConnectionLimit, Options, Services};
use crate::threads::Threads;

/// The metrics listeners. They close when this is dropped.
pub(super) struct MetricsPort {
    probe: Arc<Lifecycle>,
    stop: watch::Sender<bool>,
    serving: JoinSet<()>,
}

impl MetricsPort {
    pub(super) fn start(
        bound: Vec<Bound>,
        config: &Config,
        metrics: Arc<Metrics>,
        limit: ConnectionLimit,
        unfit: watch::Receiver<Option<Unfit>>,
    ) -> Self {
        let probe = Arc::new(Lifecycle {
            member: OnceLock::new(),
            is_serving: AtomicBool::new(false),
            unfit,
        });
        let services = Services {
            kv: None,
            routes: tonic::service::Routes::default(),
            http: axum::Router::new(),
            metrics_http: http::metrics_router(probe.clone(), metrics.clone()),
            metrics,
            spans: None,
            apart: Threads::for_writers(),
        };
        let (stop, stopped) = watch::channel(false);
        let mut serving = JoinSet::new();
        serving.spawn(serve::run_within(
            limit,
            bound,
            services,
            Options::new(config),
            stopped,
        ));
        Self {
            probe,
            stop,
            serving,
        }
    }

    /// The member has opened its data.
    pub(super) fn started(&self, member: Arc<Member>) {
        self.probe.member.get_or_init(|| member);
    }

    /// The member serves clients.
    pub(super) fn serving(&self) {
        self.probe.is_serving.store(true, Ordering::Release);
    }

    /// Closes the listeners, and waits for their connections.
    pub(super) async fn stop(self) {
        self.stop.send_replace(true);
        self.serving.join_all().await;
    }
}

/// A member in any phase: always alive, and ready only while it serves clients.
struct Lifecycle {
    member: OnceLock<Arc<Member>>,
    is_serving: AtomicBool,
    unfit: watch::Receiver<Option<Unfit>>,
}

impl Lifecycle {
    fn or_default<T: Default>(&self, query: impl FnOnce(&Member) -> T) -> T {
        self.member
            .get()
            .map(|member| query(member))
            .unwrap_or_default()
    }
}

impl Probe for Lifecycle {
    fn alarms(&self) -> Vec<Alarm> {
        self.or_default(Member::alarms)
    }

    fn has_leader(&self) -> bool {
        self.or_default(Member::has_leader)
    }

    fn is_learner(&self) -> bool {
        self.or_default(Member::is_learner)
    }

    fn cluster_version(&self) -> Option<String> {
        self.or_default(Member::cluster_version)
    }

    fn storage_version(&self) -> Option<String> {
        self.or_default(Member::storage_version)
    }

    fn cluster_id(&self) -> u64 {
        self.or_default(Member::cluster_id)
    }

    fn members(&self) -> Vec<crate::cluster::Member> {
        self.or_default(<Member as Probe>::members)
    }

    fn read(&self, serializable: bool) -> BoxFuture<'_, Result<(), Unhealthy>> {
        let not_ready = match *self.unfit.borrow() {
            Some(cause) => Some(cause.to_string()),
            None if self.is_serving.load(Ordering::Acquire) => None,
            None if self.has_leader() => Some("the member is starting".to_owned()),
            None => Some("etcdserver: no leader".to_owned()),
        };
        match (not_ready, self.member.get()) {
            (Some(reason), _) if !serializable => ready(Err(Unhealthy::Unfit(reason))).boxed(),
            (_, Some(member)) => member.read(serializable),
            (_, None) => ready(Ok(())).boxed(),
        }
    }

    fn raft_status(&self) -> serde_json::Value {
        self.or_default(Member::raft_status)
    }

    fn refresh(&self, metrics: &Metrics) {
        self.or_default(|member| member.refresh(metrics));
    }
}

//! The agent that holds floating addresses on a server or node.
//!
//! ```text
//! Services, EndpointSlices, the Node, /readyz ─▶ planner ─▶ claims (pure) ─▶ plan ─▶ floating::keeper ─▶ report
//! ```
//! The last plan stays in effect while the API is down, also across a restart of the process.

mod claims;
mod contact;
mod planner;
mod trace;

use std::sync::Arc;
use std::time::Duration;

use floating::keeper::{Error, Keeper, Report};
use floating::plan::{Fitness, Plan};
use parking_lot::Mutex;
use reconcile::FailureLog;
use tokio::sync::watch;
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::address_settings::REPORT_ANNOTATION;
use crate::blocking;
pub use claims::ServerSettings;
pub use planner::{OwnNode, Sources};

/// How often the filter is checked, and the report renewed.
const RESYNC_INTERVAL: Duration = Duration::from_secs(1);

/// The handle of the agent. Dropping it ends the agent.
pub struct Agent {
    shared: Arc<Shared>,
    stop: CancellationToken,
    _stop_on_drop: DropGuard,
}

struct Shared {
    /// It is taken at the stop.
    keeper: Mutex<Option<Keeper>>,
    /// There is none while the cluster has no floating addresses.
    plan: watch::Sender<Option<Plan>>,
    report: watch::Sender<Option<Report>>,
}

impl Agent {
    /// Starts with the plan of the previous process. `may_have_leftovers` makes it clean up even without one.
    /// `is_leaving` tells whether the machine is shutting down.
    pub fn start(
        keeper: Keeper,
        may_have_leftovers: bool,
        is_leaving: impl Fn() -> bool + Send + 'static,
    ) -> Self {
        let plan = keeper
            .previous_plan()
            .or_else(|| may_have_leftovers.then(Plan::new));
        let shared = Arc::new(Shared {
            keeper: Mutex::new(Some(keeper)),
            plan: watch::Sender::new(plan),
            report: watch::Sender::new(None),
        });
        let stop = CancellationToken::new();
        tokio::spawn(
            stop.clone()
                .run_until_cancelled_owned(shared.clone().keep(is_leaving)),
        );
        Self {
            shared,
            _stop_on_drop: stop.clone().drop_guard(),
            stop,
        }
    }

    /// Follows the cluster's objects from here on, and reports in the Node's annotation.
    pub fn follow(&self, sources: Sources) {
        let shared = self.shared.clone();
        let mut reports = self.reports();
        tokio::spawn(self.stop.clone().run_until_cancelled_owned(async move {
            let reporting = async {
                while let Some(node) = &sources.node {
                    node.annotations
                        .set(REPORT_ANNOTATION, reports.borrow_and_update().as_ref());
                    // The sender lives as long as this task.
                    let _ = reports.changed().await;
                }
            };
            tokio::join!(sources.plan(&shared.plan, &shared.report), reporting);
        }));
    }

    /// Follows what this machine holds.
    #[must_use]
    pub fn reports(&self) -> watch::Receiver<Option<Report>> {
        self.shared.report.subscribe()
    }

    /// Ends the agent, and waits until other machines have taken the addresses that they can.
    pub async fn hand_over(&self) {
        self.stop.cancel();
        let shared = self.shared.clone();
        blocking(move || drop(shared.keeper.lock().take())).await;
    }
}

impl Shared {
    async fn keep(self: Arc<Self>, is_leaving: impl Fn() -> bool) {
        let failures = FailureLog::default();
        let mut plans = self.plan.subscribe();
        loop {
            let wanted = plans.borrow_and_update().clone();
            let is_idle = self.keeper.lock().as_ref().is_none_or(Keeper::is_idle);
            if wanted.is_none() && is_idle {
                update(&self.report, None);
                // The sender is a field of `self`.
                let _ = plans.changed().await;
                continue;
            }
            let mut plan = wanted.unwrap_or_default();
            if is_leaving() {
                for claim in plan.values_mut() {
                    claim.fitness = claim.fitness.min(Fitness::Stopping);
                }
            }
            let shared = self.clone();
            let applied = blocking(move || shared.apply(plan)).await;
            failures.track("hold floating addresses on", "this machine", &applied);
            let report = applied.unwrap_or_default();
            for (address, mac) in &report.conflicts {
                failures.warn(
                    "claim the floating address",
                    address,
                    format!("the machine {mac} answers for it"),
                );
            }
            update(&self.report, Some(report));
            let _ = tokio::time::timeout(RESYNC_INTERVAL, plans.changed()).await;
        }
    }

    fn apply(&self, plan: Plan) -> Result<Report, Error> {
        match &mut *self.keeper.lock() {
            Some(keeper) => keeper.apply(plan),
            None => Ok(Report::default()),
        }
    }
}

/// Wakes the receivers only if the value differs.
fn update<T: PartialEq>(sender: &watch::Sender<T>, value: T) {
    sender.send_if_modified(|current| std::mem::replace(current, value) != *current);
}
